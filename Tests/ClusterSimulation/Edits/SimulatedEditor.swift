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
                if world.truth.hasClaims { try await attempt { try await runJob() } }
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
            let request = makeRequest()
            try await tasks.call(peer, "edit", timeout: 10_000) { try await $0.edits.edit(request) }
            world.edits.checkAcknowledged(request)
        case 3: prune(through: peer)
        case 4: if world.random(0...2) == 0 { changePolicy(through: peer) }
        case 5:
            let name = EditedDataset.internalDrafts[world.random(0...1)]
            try await tasks.call(peer, "write internally", timeout: 8000) {
                try await $0.drafts.write(toInternalDraft: name)
            }
        default:
            // Concurrent requests to one peer share a batch.
            let writes = (0..<world.random(1...3)).map { _ in
                tasks.spawn { try await self.write(through: peer) }
            }
            for write in writes { _ = try await tasks.wait(for: write) }
        }
    }

    private func write(through peer: SimulatedPeer) async throws {
        let (request, start) = (makeRequest(), world.log.count)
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
        guard peer.isReady, let id = world.truth.editedDatasetID else { return }
        var change = DatasetChange()
        change.pin = PinChange(setting: anyRedundancy())
        if world.random(0...1) == 0, let newest = world.truth.editedVersion {
            peer.perform(.catalog(.updateClaims([newest.id], change.pin, mayRemove: true))) { _ in }
        } else {
            peer.perform(.catalog(.changeDataset(id, change))) { _ in }
        }
    }

    private func anyRedundancy() -> Redundancy {
        world.scenario.redundancies[world.random(0...world.scenario.redundancies.count - 1)]
    }

    private func makeRequest() -> EditRequest {
        let (id, kind) = (world.random.next(), world.random(0...5))
        let file = Block(
            value: id, byteCount: kind < 3 ? Block.fullByteCount : Block.smallByteCount)
        return EditRequest(
            id: id, path: world.random(0...EditedDataset.pathCount - 1),
            change: kind == 5 ? .remove : .put(file), isExclusive: world.random(0...3) == 0,
            redundancy: world.random(0...24) == 0 ? anyRedundancy() : nil)
    }
}
