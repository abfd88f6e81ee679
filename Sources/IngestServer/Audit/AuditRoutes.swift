import ClusterCore
import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Lists the audit trail. An admin sees all of it, and any other token what concerns its owner.
struct AuditRoutes: Sendable {
    let driver: any ReplicatedState

    var routes: [Route] {
        [
            Route(.get, "/audit", scopes: [.read, .ingest, .manage], traits: .filtersByToken) {
                try .json(await page($0))
            }
        ]
    }

    private func page(_ call: APICall) async throws -> AuditPageDocument {
        let parameters = try AuditParameters(parsing: call.query(), now: .now)
        let query = try await driver.read { [token = call.token] in
            try Self.query(parameters, for: token, in: $0)
        }
        let page = try await driver.auditEntries(query)
        return AuditPageDocument(
            entries: page.entries.map(AuditEntryDocument.init), next: page.next?.description,
            isRestricted: call.token?.isAdmin == false)
    }

    static func query(_ parameters: AuditParameters, for token: TokenRecord?, in state: PinsetState)
        throws -> AuditQuery
    {
        var query = AuditQuery()
        query.after = try parameters.after.map { text in
            guard let position = AuditPosition(text) else { throw Problem.badCursor(text) }
            return position
        }
        query.isNewestFirst = parameters.isNewestFirst
        query.limit = parameters.limit
        query.since = parameters.since.map { LogTime($0) }
        var owners = parameters.owner.map(state.ownerIDs(matching:))
        if let token, !token.isAdmin {
            owners = (owners ?? [token.owner]).intersection([token.owner])
            query.patterns = token.patterns
        }
        query.owners = owners?.sorted().flatMap(state.recordedIDs(ofOwner:))
        query.datasetName = parameters.dataset
        query.datasetKeys = parameters.dataset.map(state.auditKeys(ofDatasetsNamed:)) ?? []
        if let name = parameters.dataset, let owners {
            query.ownedKeys = state.datasets(named: name)
                .filter { owners.contains($0.owner ?? PinsetState.noOwner) }.map(\.auditKey)
        }
        return query
    }
}
