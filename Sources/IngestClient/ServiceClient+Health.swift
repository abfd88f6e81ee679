import IngestAPI

extension ServiceClient {
    /// The daemon's health assessment, or `nil` if the daemon predates health reports.
    package func healthReport() async throws -> HealthReport? {
        do {
            let report: HealthReport = try await get(APIPath.healthReport)
            return report
        } catch ClientError.refused(let document) where document.type == ErrorCode.pathUnknown.type
        {
            return nil
        }
    }

    /// Empty if the daemon predates the route.
    package func usage() async throws -> [UsageDocument] {
        do {
            return try await page(UsageDocument.path).values
        } catch let error as ClientError where error.errorCode == .pathUnknown {
            return []
        }
    }

    package func finishRecovery(_ parameters: RecoveryParameters) async throws -> FinishedRecovery {
        try decoded(
            try await call(request(.POST, FinishedRecovery.path, parameters.queryItems)).bytes)
    }
}
