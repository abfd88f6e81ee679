import Multiformats
import Pinset
import ShardPlanner

/// The periodic jobs that only act on a query of the state: housekeeping and index backfill.
final class SimulatedMaintenance: Adapter {
    unowned let daemon: SimulatedDaemon
    private var leases = LeaseTracker(gracePeriod: SimulatedDaemon.gracePeriod)
    private var growth = GrowthTracker(settlingPeriod: GrowthPlan.settlingPeriod)

    init(_ daemon: SimulatedDaemon) { self.daemon = daemon }

    func start() {
        tasks.every(4000, "housekeeping") { [self] in
            let expiries = leases.expiries(in: peer.state, at: .milliseconds(world.now))
            let adaptation = growth.adaptation(in: peer.state, at: .milliseconds(world.now))
            guard peer.state.firstPeerUp == peer.id else { return }
            try await proposePeriodicCommands()
            for command in expiries { try await daemon.perform(command) }
            if let adaptation, world.mistake != .neverAdapts {
                try await daemon.perform(adaptation)
            }
        }
        tasks.every(8000, "backfill") { [self] in
            if peer.state.firstPeerUp == peer.id, world.mistake != .neverBackfills {
                try await backfill()
            }
        }
        tasks.every(6000, "verify layouts") { [self] in
            if peer.state.firstPeerUp == peer.id { try await verifyLayouts() }
        }
    }

    private func proposePeriodicCommands() async throws {
        if peer.state.clusterVersion < world.dueVersion {
            try await daemon.perform(
                .activateVersion(world.dueVersion, members: peer.state.members.map(\.peer)))
        }
        for root in peer.state.rootsWithReplacedLayouts {
            try await daemon.perform(.releaseReplacedLayouts(root))
        }
        if peer.state.hasPins(expiringBy: peer.wallClock), world.mistake != .neverExpires {
            try await daemon.perform(.expirePins(at: peer.wallClock))
        }
        while peer.state.hasShardsToRelease { try await daemon.perform(.releaseShards) }
        if let end = peer.state.endOfUploadsToForget(
            endedBefore: peer.time(in: -60_000), keeping: 1000),
            world.random(0...4) == 0
        {
            try await daemon.perform(.forgetEndedUploads(endedBefore: end))
        }
    }

    private func verifyLayouts() async throws {
        for pending in peer.state.unverifiedLayouts {
            try await attempt {
                for shard in pending.shards { _ = try await daemon.reader.blocks(of: shard) }
                try await daemon.perform(.confirmLayout(pending.root, layout: pending.layout))
            }
        }
    }

    private func backfill() async throws {
        for missing in peer.state.layoutsNeedingIndex(limit: 16) {
            try await attempt {
                let index = try await daemon.reader.loadIndex(
                    of: missing.root, layout: missing.layout)
                try await daemon.publish(index, for: missing.layout)
                world.count(.backfilledIndex)
            }
        }
    }
}
