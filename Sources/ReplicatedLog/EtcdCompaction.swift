import EtcdClient

/// When the peers compact etcd, which discards the history of all its keys (RFC 0006).
package enum EtcdCompaction: Sendable {
    /// The peers run this etcd themselves.
    case always
    /// While no other application has a key in it, and whenever it is out of space.
    case unlessShared
    case never

    /// Begins the keys of every cluster. None of them needs etcd's history.
    package static let keyPrefix = "ingestd-"
    /// gRPC's PERMISSION_DENIED.
    private static let permissionDeniedCode = 7

    /// Whether etcd is compacted after a trim of the log.
    func isAllowed(on client: EtcdClient) async throws -> Bool {
        if self == .never { return false }
        return try await !isSuspended(on: client)
    }

    /// Whether other applications' keys prevent the compaction after a trim.
    func isSuspended(on client: EtcdClient) async throws -> Bool {
        guard self == .unlessShared else { return false }
        let prefix = Array(Self.keyPrefix.utf8)
        do {
            for keys in [EtcdKeys.before(prefix), .after(prefix)] {
                var range = EtcdRange(keys)
                range.limit = 1
                range.keysOnly = true
                if try await !client.range(range).keyValues.isEmpty { return true }
            }
            return false
        } catch EtcdError.refused(Self.permissionDeniedCode, _) {
            // A role that is confined to the prefix cannot rule out other keys.
            return true
        }
    }

    /// Makes a shared etcd that has reached its quota accept writes again. Until then it rejects
    /// those of all its users, which is worse for them than the loss of its history.
    ///
    /// - Returns: Whether etcd was out of space, and has been compacted.
    package func reclaimSpace(on client: EtcdClient) async throws -> Bool {
        guard try await isSuspended(on: client) else { return false }
        let full = try await client.membersWithoutSpace()
        guard !full.isEmpty else { return false }
        let revision = try await client.range(EtcdRange(.one(Array(Self.keyPrefix.utf8)))).revision
        try await client.ensureCompacted(through: revision)
        for member in client.endpoints {
            do {
                try await client.defragment(member)
            } catch EtcdError.unreachable {
                // If that member is still full when it returns, it raises the alarm again.
            }
        }
        for member in full { try await client.clearAlarm(of: member) }
        return true
    }
}
