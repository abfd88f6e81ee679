import IngestAPI

extension ServiceClient {
    /// The daemon's background workers.
    package func workers() async throws -> [WorkerDocument] {
        try await page(APIPath.workers).values
    }
}
