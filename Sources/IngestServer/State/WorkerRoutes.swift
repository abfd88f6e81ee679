import HTTPTypes
import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset

/// Lists the background workers of this peer.
struct WorkerRoutes: Sendable {
    let registry: WorkerRegistry

    var routes: [Route] {
        [
            Route(.get, APIPath.workers, scopes: [.read], freshness: .local) { _ in
                try .lines(registry.statuses.map { Self.document($0) })
            }
        ]
    }

    private static func document(_ status: WorkerStatus) -> WorkerDocument {
        WorkerDocument(
            name: status.name, state: status.state.rawValue, backlog: status.backlog,
            progress: status.progress, completed: status.completedCount, errors: status.errorCount,
            lastError: status.lastError?.message,
            lastErrorAt: status.lastError.map {
                WallTime(milliseconds: $0.time.millisecondsSinceEpoch)
            })
    }
}
