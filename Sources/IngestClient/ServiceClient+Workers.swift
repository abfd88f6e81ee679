import IngestAPI

extension ServiceClient {
    /// The daemon's background workers, or `nil` if the daemon predates this route.
    package func workers() async throws -> [WorkerDocument]? {
        do {
            let workers: [WorkerDocument] = try await page(APIPath.workers).values
            return workers
        } catch ClientError.refused(let document) where document.type == ErrorCode.pathUnknown.type
        {
            return nil
        }
    }
}
