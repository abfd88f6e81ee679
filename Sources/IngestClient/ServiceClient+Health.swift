import IngestAPI

extension ServiceClient {
    package func healthReport() async throws -> HealthReport {
        try await get(APIPath.healthReport)
    }

    package func connections() async throws -> ConnectionsDocument {
        try await get(ConnectionsDocument.path)
    }

    package func usage() async throws -> [UsageDocument] {
        try await page(UsageDocument.path).values
    }

    package func finishRecovery(_ parameters: RecoveryParameters) async throws -> FinishedRecovery {
        try decoded(
            try await call(request(.POST, FinishedRecovery.path, parameters.queryItems)).bytes)
    }
}
