import IngestAPI

extension ServiceClient {
    /// The daemon's health assessment, or `nil` if the daemon predates health reports.
    package func healthReport(inServerTerms: Bool = false) async throws -> HealthReport? {
        do {
            let report: HealthReport = try await get(
                APIPath.healthReport, inServerTerms ? [HealthReport.serverTerms] : [])
            return report
        } catch ClientError.refused(let document) where document.type == ErrorCode.pathUnknown.type
        {
            return nil
        }
    }

    package func connections() async throws -> ConnectionsDocument {
        try await get(ConnectionsDocument.path)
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
