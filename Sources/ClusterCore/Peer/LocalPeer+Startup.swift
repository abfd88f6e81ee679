import Logging
import Synchronization

/// What a peer can serve at the current point of its life.
package enum PeerPhase: Sendable {
    case starting
    /// Serves reads from its saved state, which may be stale, until it can finish starting.
    case awaitingQuorum
    case ready
    case removed
}

/// Startup with or without quorum. Stale state only decides what is readable: everything that
/// deletes or acknowledges data waits until the peer has caught up with the log.
extension LocalPeer {
    /// Covers an ordinary start of etcd and an election.
    private static let quorumTimeout = Duration.seconds(5)

    package var phase: PeerPhase { currentPhase.withLock { $0 } }

    /// Runs `recovery`, which needs quorum, and serves reads in the meantime if there is none.
    ///
    /// - Parameter whenReadable: Called if reads are served before the peer is ready.
    func becomeReady(
        whenReadable: @escaping @Sendable () -> Void,
        after recovery: @escaping @Sendable () async throws -> Void
    ) async throws {
        try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask {
                try await recovery()
                return true
            }
            group.addTask {
                if try await self.serveReadsWithoutQuorum() { whenReadable() }
                return false
            }
            defer { group.cancelAll() }
            while let hasRecovered = try await group.next(), !hasRecovered {}
        }
        let wasWaiting = phase == .awaitingQuorum
        try await reconciler.indexShards(isOpen: wasWaiting)
        currentPhase.withLock { $0 = .ready }
        if wasWaiting { log.notice("quorum restored; accepting writes") }
    }

    /// Returns `true` once a peer that has never joined finds the log unreachable, and `false` once it
    /// is a member.
    package func waitsForQuorumToJoin() async throws -> Bool {
        guard try await !liveness.isMember() else { return false }
        repeat {
            try await Task.sleep(for: Self.quorumTimeout)
            if isReady { return false }
        } while await driver.probeLog()
        try Task.checkCancellation()
        return true
    }

    /// Waits until the log is found unreachable, then makes the local shards readable.
    ///
    /// - Returns: `false` for a standalone daemon, a peer that has never joined, and an older state.
    private func serveReadsWithoutQuorum() async throws -> Bool {
        guard client != nil, try await liveness.isMember() else { return false }
        repeat {
            try await Task.sleep(for: Self.quorumTimeout)
        } while await driver.probeLog()
        try Task.checkCancellation()
        guard try await driver.read(.applied, { $0.isServed }) else {
            log.warning("no quorum; this release serves nothing until it has upgraded the state")
            return false
        }
        disks.openForReading()
        try await reconciler.indexShards(isOpen: false)
        currentPhase.withLock { $0 = .awaitingQuorum }
        log.warning("no quorum; serving reads from the local state and rejecting writes")
        return true
    }
}
