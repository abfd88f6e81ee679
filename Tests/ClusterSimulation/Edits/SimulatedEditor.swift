import Pinset
import ShardPlanner

/// Writes to the draft, commits it, edits its dataset directly, changes its policy and prunes it,
/// through any peer.
final class SimulatedEditor {
    let tasks: TaskScope
    private(set) var isDone = false
    private unowned let world: World

    init(in world: World) {
        self.world = world
        tasks = TaskScope(in: world)
    }

    func begin() {
        tasks.spawn { [self] () async throws -> Void in
            while world.isFaulty {
                try await attempt { try await runJob() }
                try await tasks.sleep(world.random(10...2000), "next edit")
            }
            isDone = true
        }
    }

    private func runJob() async throws {
        let peer = world.anyAddress()
        switch world.random(0...21) {
        case 0:
            try await tasks.call(peer, "commit", timeout: 10_000) { try await $0.edits.commit() }
        case 1, 2:
            // Direct edits are few, and only a raised redundancy makes one wait for repair.
            let request = makeRequest(redundancyOneIn: 2)
            try await tasks.call(peer, "edit", timeout: 10_000) { try await $0.edits.edit(request) }
            world.edits.checkAcknowledged(request)
        case 3: prune(through: peer)
        case 4: if world.random(0...2) == 0 { changePolicy(through: peer) }
        case 5:
            let name = EditedDataset.internalDrafts[world.random(0...1)]
            try await tasks.call(peer, "write internally", timeout: 8000) {
                try await $0.drafts.write(toInternalDraft: name)
            }
        case 6, 7: try await putAndRemove(startingAt: peer)
        default:
            // Concurrent requests to one peer share a batch.
            let writes = (0..<world.random(1...3)).map { _ in
                tasks.spawn { try await self.write(self.makeRequest(), through: peer) }
            }
            for write in writes { _ = try await tasks.wait(for: write) }
        }
    }

    /// Puts a file, and then removes it through a peer that may not have applied the put yet.
    private func putAndRemove(startingAt first: SimulatedPeer) async throws {
        let (second, id) = (world.anyAddress(), world.random.next())
        if second !== first { second.watchStalledUntil = world.now + 2000 }
        let put = EditRequest(
            id: id, path: world.random(0...EditedDataset.pathCount - 1),
            change: .put(Block(value: id, byteCount: Block.smallByteCount)), isExclusive: false)
        try await write(put, through: first)
        let removal = EditRequest(
            id: world.random.next(), path: put.path, change: .remove, isExclusive: false)
        try await write(removal, through: second)
    }

    private func write(_ request: EditRequest, through peer: SimulatedPeer) async throws {
        let start = world.log.count
        let isAccepted = try await tasks.call(peer, "write", timeout: 8000) {
            try await $0.drafts.write(request)
        }
        guard isAccepted else { return world.edits.checkRejected(request, since: start) }
        world.edits.checkAcknowledged(request)
    }

    private func prune(through peer: SimulatedPeer) {
        let newest = world.truth.editedVersion?.root
        let roots = world.truth.versions(named: EditedDataset.name, owner: nil).map(\.root)
        guard peer.isReady else { return }
        for root in roots where root != newest { peer.perform(.unpin(root)) { _ in } }
        if world.random(0...1) == 0 { peer.daemon?.compactor.isPurgeRequested = true }
    }

    /// Like `dataset set`, or like `pin update` of the newest version.
    private func changePolicy(through peer: SimulatedPeer) {
        guard peer.isReady, let id = world.truth.editedDatasetID, let redundancy = anyRedundancy()
        else { return }
        var change = DatasetChange()
        change.pin = PinChange(setting: redundancy)
        if world.random(0...1) == 0, let newest = world.truth.editedVersion {
            peer.perform(.catalog(.updateClaims([newest.id], change.pin, mayRemove: true))) { _ in }
        } else {
            peer.perform(.catalog(.changeDataset(id, change))) { _ in }
        }
    }

    /// `nil` in the automatic mode.
    private func anyRedundancy() -> Redundancy? {
        world.scenario.redundancies.isEmpty ? nil : world.pick(world.scenario.redundancies)
    }

    /// One of the newest version. It is stored again in another shard, unlike a large one.
    private func anySmallFile() -> Block? {
        let tree = world.edits.dataset.tree(world.truth.editedVersion?.root)
        let files = tree.keys.sorted().compactMap { tree[$0] }.filter {
            $0.byteCount == Block.smallByteCount
        }
        return files.isEmpty ? nil : world.pick(files)
    }

    private func makeRequest(redundancyOneIn odds: Int = 25) -> EditRequest {
        let (id, kind) = (world.random.next(), world.random(0...5))
        let new = Block(
            value: id, byteCount: kind < 3 ? Block.fullByteCount : Block.smallByteCount)
        let file = kind == 4 ? anySmallFile() ?? new : new
        return EditRequest(
            id: id, path: world.random(0...EditedDataset.pathCount - 1),
            change: kind == 5 ? .remove : .put(file), isExclusive: world.random(0...3) == 0,
            redundancy: world.random(1...odds) == 1 ? anyRedundancy() : nil)
    }
}
