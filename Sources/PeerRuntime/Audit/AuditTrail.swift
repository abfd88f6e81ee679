import Pinset

/// This peer's copy of the audit trail, which is saved with the state (RFC 0036).
package protocol AuditTrail: Sendable {
    /// Reads from disk, without delaying the log.
    func auditEntries(_ query: AuditQuery) async throws -> AuditPage

    /// `nil` if the trail is empty.
    func oldestAuditTime() async throws -> LogTime?

    /// Deletes a bounded number of the entries before a time.
    ///
    /// - Returns: How many it deleted.
    func expireAuditEntries(before time: LogTime) async throws -> Int
}

/// Selects a page of audit entries.
package struct AuditQuery: Sendable {
    /// A page ends once its encoded entries exceed this.
    package static let pageByteLimit = 256 << 10

    /// Continues behind this entry, in the order of the query.
    package var after: AuditPosition?
    package var isNewestFirst = false
    package var limit = 1_000
    package var since: LogTime?
    /// Selects every dataset that has entries under this name, and those of `datasetKeys`.
    package var datasetName: String?
    package var datasetKeys: [String] = []
    /// The IDs of the subject's owner; `nil` for any.
    package var owners: [String]?
    /// The keys of datasets whose entries match `owners`, regardless of their owner at the time.
    package var ownedKeys: [String] = []
    package var action: String?
    /// Unless empty, selects the entries whose dataset had a matching name at the time.
    package var patterns: [NamePattern] = []

    package init(after: AuditPosition? = nil) { self.after = after }
}

package struct AuditPage: Equatable, Sendable {
    package var entries: [AuditEntry] = []
    /// Where the next page begins; `nil` if no entry follows.
    package var next: AuditPosition?

    package init() {}
}

extension AuditActor {
    /// On whose behalf the current task proposes commands. A batch of writes has several actors.
    ///
    /// A task inherits the value, so a job that outlives the request which started it sets its own.
    @TaskLocal package static var current: [AuditActor] = []
}
