import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Lists the space that owners use. An admin sees all of them, and any other token its own.
struct UsageRoutes: Sendable {
    let driver: any ReplicatedState
    let owners: Owners

    var routes: [Route] {
        [
            Route(
                .get, UsageDocument.path, scopes: [.read, .ingest, .manage], traits: .filtersByToken
            ) {
                try .lines(await usage(for: $0.token))
            }
        ]
    }

    /// The largest owner first.
    private func usage(for token: TokenRecord?) async throws -> [UsageDocument] {
        var documents = try await driver.read { state in
            let ids = token.flatMap { $0.isAdmin ? nil : [$0.owner] } ?? Array(state.ownersWithData)
            return ids.map {
                UsageDocument(
                    owner: $0, name: state.ownerName($0),
                    usedBytes: state.charge(ofOwner: $0).byteCount,
                    removedBytes: state.removedCharge(ofOwner: $0).byteCount, quotaBytes: nil)
            }
        }
        for index in documents.indices {
            documents[index].quotaBytes = try await owners.quota(of: documents[index].owner)
        }
        return documents.sorted {
            ($1.usedBytes + $1.removedBytes, $0.owner) < ($0.usedBytes + $0.removedBytes, $1.owner)
        }
    }
}
