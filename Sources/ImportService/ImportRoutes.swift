import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import PeerRuntime
import Pinset
import ShardReading
import UploadService

/// Starts, shows and cancels imports (RFC 0038).
package struct ImportRoutes: Sendable {
    package let imports: Imports
    private let catalog: CatalogRoutes
    private let services: ListenerServices

    package init(_ api: APIService, reader: BlockReader, settings: ImportSettings) {
        catalog = api.catalog
        services = api.listenerServices
        imports = Imports(
            maker: api.maker, reader: reader, slabs: services.slabs, settings: settings
        ) { error in
            let problem = Problem(error)
            return (problem.code, problem.message)
        }
    }

    package var routes: [Route] {
        let path = APIPath.importJob("{id}")
        return [
            catalog.route(.post, APIPath.imports, [.import], start).honouring(.ifVersion),
            Route(.get, APIPath.imports, scopes: [.read, .import], traits: .filtersByToken) {
                call in
                try .lines(await documents(for: call.token) { $0.importJobs })
            },
            Route(.get, path, scopes: [.read, .import], traits: .filtersByToken) {
                try .json(await document(of: $0.argument, for: $0.token))
            },
            catalog.route(.delete, path, [.import], cancel),
        ]
    }

    private func start(_ call: APICall) async throws -> Response {
        var body = services.body(of: call.request, context: call.context)
        let id = try await imports.start(call.query(), by: call.token) { try await body.next() }
        var response = try Response.json(await document(of: id, for: call.token))
        response.status = .accepted
        response.headers[.location] = APIPath.importJob(id)
        return response
    }

    private func cancel(_ call: APICall) async throws -> Response {
        let found = try await document(of: call.argument, for: call.token)
        guard call.token?.mayControl(ownedBy: found.owner) != false else {
            throw Problem(.forbidden, "the import belongs to another owner; use an admin token")
        }
        try UploadMaker.checkRestriction(of: call.token, name: found.dataset)
        try await imports.cancel(found.id)
        return try .json(await document(of: found.id, for: call.token))
    }

    private func document(of id: String, for token: TokenRecord?) async throws -> ImportDocument {
        let found = try await documents(for: token) { $0.importJob(id).map { [$0] } ?? [] }
        guard let document = found.first else {
            throw Problem(
                .notFound, "there is no import '\(id.prefix(64))'; ingest-cli imports ls lists them"
            )
        }
        if [.done, .incomplete, .failed, .cancelled].contains(document.state) {
            await imports.recordEnds()
        }
        return document
    }

    private func documents(
        for token: TokenRecord?, _ select: @Sendable (PinsetState) -> [ImportJob]
    ) async throws -> [ImportDocument] {
        try await catalog.driver.read { state in
            try select(state).map { try ImportDocument($0, in: state) }.filter {
                token?.maySee(name: $0.dataset, owner: $0.owner) != false
            }
        }
    }
}

extension ImportDocument {
    init(_ job: ImportJob, in state: PinsetState) throws {
        let name = job.request.options.name
        self.init(
            id: job.id, source: job.request.source,
            dataset: state.dataset(job.dataset, orNamed: name, owner: job.owner)?.name ?? name,
            created: WallTime(milliseconds: job.createdAt.millisecondsSinceEpoch),
            updated: WallTime(milliseconds: job.updatedAt.millisecondsSinceEpoch))
        path = try ImportParameters(job).path.description
        owner = job.owner.map(state.currentOwner)
        let totals = job.totals
        let fetched = job.leases.reduce(into: totals.fetched) { $0 += $1.progress }
        (objects, fetchedObjects) = (totals.planned.objectCount, fetched.objectCount)
        (bytes, fetchedBytes) = (totals.planned.byteCount, fetched.byteCount)
        (unchanged, removed) = (totals.unchangedCount, totals.removedCount)
        (units, completedUnits) = (totals.unitCount, job.completedUnitCount)
        peers = Set(job.leases.map(\.peer.description)).sorted()
        (failed, skipped) = (totals.failed.count, totals.skipped.count)
        failures = totals.failed.items.map { Omission(path: $0.path, reason: $0.reason) }
        skips = totals.skipped.items.map { Omission(path: $0.path, reason: $0.reason) }
        if totals.warned.count > 0 {
            warned = totals.warned.count
            warnings = totals.warned.items.map { Omission(path: $0.path, reason: $0.reason) }
        }
        keptBytes = state.keptDraft(of: job).map { draft in
            Int(clamping: draft.writes.reduce(Int128(0)) { $0 + Int128($1.byteCount) })
        }
        self.state = State(job)
        error = job.lastError
        if case .failed(let code, let message) = job.ending { (errorCode, error) = (code, message) }
        if case .done(let number, let cid, let isNew) = job.ending {
            (version, root, changed) = (number, cid.description, isNew)
        }
    }
}

extension ImportDocument.State {
    init(_ job: ImportJob) {
        self =
            switch (job.ending, job.stage) {
            case (nil, .listing): .listing
            case (nil, .fetching), (nil, .joining): .fetching
            case (nil, .committing): .committing
            case (.done, _): .done
            case (.incomplete, _): .incomplete
            case (.failed, _): .failed
            case (.cancelled, _): .cancelled
            }
    }
}
