import Pinset

/// Proposes the periodic commands: version activation, time correction, expiry and cleanup.
///
/// The state never reads a clock, so a peer has to propose these. The first peer that is up does
/// so for the cluster.
package struct Housekeeper: Sendable {
    /// How long clients may ask what became of an upload, in milliseconds.
    private static let uploadMemory: UInt64 = 7 * 24 * 3600 * 1000
    /// Of how many uploads at most: each takes about 1 KiB of every peer's memory.
    private static let rememberedUploadCount = 50_000

    private let peer: LocalPeer

    package init(peer: LocalPeer) {
        self.peer = peer
    }

    /// Runs until the task is cancelled.
    package func run() async throws {
        while true {
            do {
                try await runOnce()
            } catch let error as CancellationError {
                throw error
            } catch {
                peer.log.warning("housekeeping failed; retrying", metadata: ["error": "\(error)"])
            }
            try await Task.sleep(for: peer.settings.timers.housekeeping)
        }
    }

    private func runOnce() async throws {
        let local = peer.clock.localTime()
        // Every peer checks this, because the first one may be the one with the wrong clock.
        try await peer.clock.synchronizeClusterTime()
        guard try await peer.driver.read(.plain, { $0.firstPeerUp }) == peer.id else { return }
        try await peer.versions.activateVersion()
        try await releaseReplacedLayouts()
        try await expirePins(dueBy: local.earliest)
        try await forgetUploads(at: local.earliest)
    }

    private func releaseReplacedLayouts() async throws {
        let roots = try await peer.driver.read { state in
            state.modes.contains(.readOnly) ? [] : state.rootsWithReplacedLayouts
        }
        for root in roots {
            try await peer.driver.perform(.releaseReplacedLayouts(root))
            try await peer.reconciler.recorder.record(root)
        }
    }

    private func expirePins(dueBy local: LogTime) async throws {
        guard try await hasPins(expiringBy: local) else { return }
        guard let agreed = try await peer.clock.majorityTime()?.earliest else {
            peer.log.error("postponing pin expiry: cannot read the clocks of a majority of peers")
            return
        }
        if local.isFarAhead(of: agreed) {
            peer.log.error(
                "the local clock is ahead of the other peers; expiring pins by their time")
        }
        let time = min(local, agreed)
        guard try await hasPins(expiringBy: time),
            case .unpinned(let removed) = try await peer.driver.perform(.expirePins(at: time))
        else { return }
        peer.log.notice(
            "pins have expired",
            metadata: [
                "roots": "\(removed.rootCount)", "shards": "\(removed.droppedShardCount)",
                "bytes": "\(removed.droppedByteCount)",
            ])
    }

    private func hasPins(expiringBy time: LogTime) async throws -> Bool {
        try await peer.driver.read { !$0.modes.contains(.readOnly) && $0.hasPins(expiringBy: time) }
    }

    private func forgetUploads(at time: LogTime) async throws {
        let now = time.millisecondsSinceEpoch
        let past = LogTime(millisecondsSinceEpoch: now - min(now, Self.uploadMemory))
        let end = try await peer.driver.read {
            $0.endOfUploadsToForget(endedBefore: past, keeping: Self.rememberedUploadCount)
        }
        if let end { try await peer.driver.perform(.forgetEndedUploads(endedBefore: end)) }
    }
}
