import Multiformats
import Pinset
import ShardStorage

/// Verifies the files of one holder.
final class SimulatedScrubber: HolderAdapter {
    unowned let local: OpenHolder

    init(_ local: OpenHolder) { self.local = local }

    func start() {
        tasks.every(3000, "inspect suspects") { [self] in
            for copy in local.store.suspects.ordered { _ = try await inspect(copy) }
        }
        guard world.scenario.disksRot, world.mistake != .neverScrubs else { return }
        tasks.every(20_000, "scrub") { [self] in
            for copy in holder.disk.files.keys.ordered { _ = try await inspect(copy) }
        }
    }

    /// Reads a listed file, and corrects the state if it disagrees.
    func inspect(_ copy: ShardCopyID) async throws -> Bool {
        guard let listed = peer.state.shard(copy.shard)?.copy(on: holder.id),
            listed.generation == copy.generation
        else { return false }
        try await local.disk("scrub a file")
        guard let isIntact = holder.disk.files[copy]?.isIntact else { return false }
        if isIntact {
            local.store.suspects.remove(copy)
        } else {
            local.store.suspects.insert(copy)
        }
        if isIntact != listed.isGood {
            try await local.propose(
                isIntact
                    ? .markWhole(holder.id, shard: copy.shard, generation: copy.generation)
                    : .markDamaged(holder.id, shard: copy.shard, generation: copy.generation))
        }
        return isIntact
    }
}
