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
