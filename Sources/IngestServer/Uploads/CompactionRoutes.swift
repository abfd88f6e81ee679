import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Pinset

/// Starts a compaction and reports its progress.
struct CompactionRoutes: Sendable {
    let compactor: Compactor

    var routes: [Route] {
        [
            Route(.get, "/compact", scopes: [.read], freshness: .local) { _ in try .json(report())
            },
            Route(.post, "/compact", scopes: [.admin], freshness: .current) { call in
                let parameters = try CompactionParameters(parsing: call.query())
                try await compactor.start(
                    .init(purgesAll: parameters.purgesAll, isDryRun: parameters.isDryRun))
                return try .json(report())
            },
        ]
    }

    private func report() throws -> CompactionReport {
        guard let job = compactor.job else {
            throw Problem(
                .notFound,
                "no compaction has been requested on this server since it started; run "
                    + "`ingest-cli compact`")
        }
        var report = CompactionReport()
        report.all = job.request.purgesAll
        report.dryRun = job.request.isDryRun
        report.running = job.isRunning
        report.shards = job.totals.shardCount
        report.copiedBytes = job.totals.copiedByteCount
        report.reclaimedBytes = job.totals.reclaimedByteCount
        report.postponedShards = job.totals.postponedShardCount
        report.error = job.failure
        return report
    }
}

extension CompactionError: CodedError {
    package var errorCode: ErrorCode {
        switch self {
        case .inconsistentIndex: .internalError
        case .alreadyRunning, .outdated, .recoveryPending, .noRoomToDecompress: .conflict
        case .readOnly: .readOnly
        }
    }
}
