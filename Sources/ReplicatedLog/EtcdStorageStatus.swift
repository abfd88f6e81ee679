import EtcdClient

/// Whether etcd can store the log, now and in the long run.
package struct EtcdStorageStatus: Equatable, Sendable {
    /// The peers run etcd themselves.
    package var isManaged = false
    /// A member has raised the NOSPACE alarm, so etcd rejects all writes.
    package var isFull = false
    /// Why etcd does not let this peer compact it.
    package var compactionRefusal: String?
    /// Other applications may use etcd, so the peers compact it only when it is full.
    package var isCompactionSuspended = false

    package init() {}

    package init(probing client: EtcdClient, isManaged: Bool, compaction: EtcdCompaction)
        async throws
    {
        self.isManaged = isManaged
        isFull = try await !client.membersWithoutSpace().isEmpty
        guard compaction == .unlessShared else { return }
        isCompactionSuspended = try await compaction.isSuspended(on: client)
        do {
            // Only one peer trims the log, but each can test the permission: revision 1 is the
            // empty store, so this discards nothing.
            try await client.ensureCompacted(through: 1)
        } catch EtcdError.refused(_, let message) {
            compactionRefusal = message
        }
    }
}

extension EtcdClient {
    /// gRPC's OUT_OF_RANGE, with which etcd reports a revision that is already compacted.
    private static let outOfRangeCode = 11

    func ensureCompacted(through revision: UInt64) async throws {
        do {
            try await compact(through: revision)
        } catch EtcdError.refused(let code, let message) {
            if code == Self.outOfRangeCode { return }
            throw EtcdError.refused(code: code, message: "cannot compact: " + message)
        }
    }
}
