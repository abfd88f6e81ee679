/// A background worker of one peer, as listed by `GET /workers`.
package struct WorkerDocument: Equatable, Sendable, Codable {
    package var name: String
    /// `idle`, `busy`, `failing` or `disabled`.
    package var state: String
    /// Items that are waiting or in progress.
    package var backlog: Int
    /// The current activity.
    package var progress: String?
    /// Items completed since the daemon started.
    package var completed: Int
    /// Failures since the daemon started.
    package var errors: Int
    package var lastError: String?
    package var lastErrorAt: WallTime?

    private enum CodingKeys: String, CodingKey {
        case name, state, backlog, progress, completed, errors
        case lastError = "last_error"
        case lastErrorAt = "last_error_at"
    }

    package init(
        name: String, state: String, backlog: Int, progress: String?, completed: Int, errors: Int,
        lastError: String?, lastErrorAt: WallTime?
    ) {
        self.name = name
        self.state = state
        self.backlog = backlog
        self.progress = progress
        self.completed = completed
        self.errors = errors
        self.lastError = lastError
        self.lastErrorAt = lastErrorAt
    }
}

extension APIPath {
    package static let workers = "/workers"
}
