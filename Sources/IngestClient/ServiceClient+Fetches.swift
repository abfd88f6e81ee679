import IngestAPI
import Multiformats
import NIOHTTP1

/// Requests to pin by CID.
extension ServiceClient {
    /// - Parameter options: Pin parameters, and optionally `base`.
    package func startFetch(_ root: CID, options: [QueryItem]) async throws -> FetchDocument {
        let query = [QueryItem(name: "fetch", value: "true")] + options
        return try decoded(
            try await call(request(.POST, APIPath.pin(of: root.description), query)).bytes)
    }

    /// Like `startFetch`, for the root of a version whose attributes the new one takes.
    ///
    /// - Parameter reference: What was resolved. Only one that selects a version rolls back attributes.
    package func startFetch(
        _ root: CID, options: [QueryItem], from source: ResolutionDocument?, reference: String
    )
        async throws -> FetchDocument
    {
        guard let name = source?.name, let number = source?.version else {
            return try await startFetch(root, options: options)
        }
        let selector = reference.split(separator: name + "@", omittingEmptySubsequences: false)
            .dropFirst().last
        let isRollback = selector.map { $0.prefix { $0 != "/" } != "latest" } ?? false
        let items = Self.items([
            "source": "\(name)@\(number)", "source-owner": source?.owner,
            "rollback": isRollback ? "true" : nil,
        ])
        return try await startFetch(root, options: options + items)
    }

    package func fetchJob(_ id: String) async throws -> FetchDocument {
        try await get(APIPath.fetch(escaped(id)))
    }

    package func fetchJobs() async throws -> [FetchDocument] {
        try await page(APIPath.fetches).values
    }

    package func cancelFetch(_ id: String) async throws -> FetchDocument {
        try decoded(try await call(request(.DELETE, APIPath.fetch(escaped(id)))).bytes)
    }
}
