import IngestAPI

extension ServiceClient {
    /// Returns once the peer has accepted the request; poll `compaction` for the result.
    package func startCompaction(_ parameters: CompactionParameters) async throws
        -> CompactionReport
    {
        try decoded(
            try await call(request(.POST, CompactionReport.path, parameters.queryItems)).bytes)
    }

    package func compaction() async throws -> CompactionReport {
        try await get(CompactionReport.path)
    }
}
