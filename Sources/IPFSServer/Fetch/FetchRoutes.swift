import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Pinset
import ShardPlanner
import UploadService

/// Queues, lists and cancels requests to pin by CID.
struct FetchRoutes: Sendable {
    let fetcher: PinFetcher

    var routes: [Route] {
        [
            Route(
                .get, "/fetches", scopes: [.read, .ingest], freshness: .local,
                traits: .filtersByToken
            ) { call in
                let jobs = try await fetcher.jobs().filter { $0.isVisible(to: call.token) }
                return try .lines(jobs.map(\.document))
            },
            Route(
                .get, "/fetches/{id}", scopes: [.read, .ingest], freshness: .local,
                traits: .filtersByToken
            ) {
                try .json(await job($0).document)
            },
            Route(
                .delete, "/fetches/{id}", scopes: [.ingest], freshness: .local,
                traits: [.audited, .filtersByToken]
            ) {
                try await cancel($0)
            },
        ]
    }

    /// Handles `POST /pins/{cid}`; `nil` unless it has `fetch=true`.
    func submit(_ call: APICall) async throws -> Response? {
        let query = try call.query()
        let fetch = query.filter { $0.name == "fetch" }.map { $0.value ?? "true" }
        if fetch.isEmpty || fetch == ["false"] { return nil }
        let bases = query.filter { $0.name == "base" }.compactMap(\.value).filter { !$0.isEmpty }
        guard fetch == ["true"], bases.count <= 1 else {
            throw Problem(
                .badParameter, "specify fetch once, as true or false, and at most one base")
        }
        let own = ["fetch", "base", "source", "source-owner", "rollback"]
        let pin = try PinParameters(parsing: query.filter { !own.contains($0.name) }, now: .now)
        func value(_ name: String) -> String? { query.last { $0.name == name }?.value }
        var source: Claim?
        if let reference = value("source") {
            source = try await fetcher.maker.version(
                reference, ofOwner: value("source-owner"), on: call.cid(), seenBy: call.token)
        }
        let restored = value("rollback") == "true" ? source : nil
        guard restored != nil || query.allSatisfy({ $0.name != "rollback" || $0.value == "false" })
        else {
            throw Problem(.badParameter, "rollback must be false, or true together with source")
        }
        let job = try await fetcher.maker.rollingBack(to: restored, pin, by: call.token) {
            [source] in
            try await fetcher.submit(
                call.cid(), pin: pin, base: bases.first, source: source, token: call.token)
        }
        var response = try Response.json(job.document)
        response.status = .accepted
        response.headers[.location] = APIPath.fetch(job.id.description)
        return response
    }

    private func job(_ call: APICall) async throws -> FetchJob {
        guard let id = UploadID(call.argument), let job = try await fetcher.job(id),
            job.isVisible(to: call.token)
        else {
            throw Problem(
                .notFound,
                "this server has no fetch '\(call.argument.prefix(64))'; query the server that accepted it"
            )
        }
        return job
    }

    private func cancel(_ call: APICall) async throws -> Response {
        let found = try await job(call)
        guard call.token?.mayControl(ownedBy: found.owner) != false else {
            throw Problem(.forbidden, "only the requester or an admin can cancel a fetch")
        }
        try UploadMaker.checkRestriction(of: call.token, name: found.pin.name)
        let result = try await fetcher.cancel(found.id) ?? found
        return try .json(result.document)
    }
}
