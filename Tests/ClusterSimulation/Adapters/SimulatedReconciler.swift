import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Performs the actions of `ReconcileWorkflow` on the simulated store.
final class SimulatedReconciler: HolderAdapter {
    private typealias Action = ReconcileWorkflow.Action

    unowned let local: OpenHolder
    private(set) var workflow: ReconcileWorkflow
    private var wakeup = Promise<Bool>(true)

    init(_ local: OpenHolder) {
        self.local = local
        workflow = ReconcileWorkflow(peer: local.holder.id, auditSliceCount: 4)
    }

    private var store: SimulatedStore { local.store }

    func recover() async throws {
        let live = daemon.liveUploads
        var check: ReconcileWorkflow.Event { .check(.init(liveUploads: daemon.liveUploads)) }
        if world.mistake != .sweepsTooEarly { try await handle(check) }
        holder.disk.staging = holder.disk.staging.filter { live.contains($0.key.upload) }
        let files = holder.disk.files.keys.ordered
        for action in step(
            .started(files: files, claimed: Set(store.claims.keys), time: peer.wallClock))
        {
            try await perform(action)
        }
        try await attempt { try await handle(check) }
    }

    func start() {
        notify(.changed(nil))
        tasks.every(10_000, "audit") { [self] in notify(.audit) }
        tasks.spawn { [self] () async throws -> Void in
            while true { try await check() }
        }
    }

    func wake() { wakeup.resolve(true) }

    func notify(_ event: ReconcileWorkflow.Event) {
        let actions = step(event)
        if !actions.isEmpty { tasks.spawn { try await self.performAll(actions) } }
        wake()
    }

    /// Wakes a disk only for the changes that concern it.
    func note(_ changes: ChangeSet) {
        let listed = changes.shards.filter { peer.state.shard($0)?.copy(on: holder.id) != nil }
        if let part = workflow.part(of: changes, listed: listed, in: peer.state) {
            notify(.changed(part))
        } else if !changes.endedUploads.isDisjoint(with: local.intake.uploads) {
            wake()
        }
    }

    func release(_ copy: ShardCopyID) async throws {
        store.unclaim(copy)
        guard store.claims[copy] == nil else { return }
        var others: [ShardCopyID: UInt64] = [:]
        for other in holder.disk.copies(of: copy.shard)
        where copy.generation > 0 && other != copy && store.claims[other] == nil {
            others[other] = store.lastClaim(on: other)
        }
        let event = ReconcileWorkflow.Event.released(
            copy, lastClaim: store.lastClaim(on: copy), others: others)
        try await tasks.sleep(world.random(0...2), "release")
        // The workflow retries a failed removal.
        try await attempt { try await handle(event) }
        if workflow.backlog > 0 { wake() }
    }

    /// Moves a claim to a later generation of its file.
    func renewClaim(on copy: ShardCopyID, generation: Int) async throws -> ShardCopyID {
        let isListed = peer.state.listedFile(of: copy.shard, on: holder.id) == copy
        let renewed = try await store.renew(copy, generation: generation, keepsOld: isListed)
        try await release(copy)
        return renewed
    }

    /// Writes a root record for each current layout of a root.
    func record(_ root: CID) async throws {
        while let upload = peer.state.contentUploads(of: root).first(where: {
            peer.disk.rootRecords[$0] == nil
        }) {
            try await daemon.disk("write a root record", needsSpace: true)
            peer.disk.rootRecords[upload] = root
        }
    }

    private func check() async throws {
        _ = try await tasks.wait(for: wakeup)
        try await tasks.sleep(world.random(1...100), "reconcile")
        wakeup = Promise<Bool>()
        let activity = ReconcileWorkflow.Activity(
            liveUploads: daemon.liveUploads, receivedUploads: local.intake.idleUploads,
            rootsBeingRead: store.rootsBeingRead)
        if case .success = try await attempt({ try await handle(.check(activity)) }) { return }
        try await tasks.sleep(1000, "retry")
        notify(.retry)
    }

    private func step(_ event: ReconcileWorkflow.Event) -> [Action] {
        let actions = workflow.step(event, in: peer.state)
        trace("reconcile", event, actions)
        return world.mistake?.alter(actions, after: event, reads: store.rootsBeingRead) ?? actions
    }

    private func handle(_ event: ReconcileWorkflow.Event) async throws {
        try await performAll(step(event))
    }

    private func performAll(_ actions: [Action]) async throws {
        var last: Failure?
        for action in actions {
            guard case .failure(let failure) = try await attempt({ try await perform(action) })
            else { continue }
            try await handle(.postponed(action))
            last = failure
        }
        if let last { throw last }
    }

    private func perform(_ action: Action) async throws {
        try local.checkIsOpen()
        switch action {
        case .propose(let command): try await local.propose(command)
        case .suspect(let copy): if holder.disk.files[copy] != nil { store.suspects.insert(copy) }
        case .reportKept: break
        case .rename(let copy, let generation):
            let renamed = try await store.renew(copy, generation: generation)
            store.unclaim(renamed)
        case .removeUnknown(let copy): try await store.remove(copy)
        case .setAside(let copies): for copy in copies { try await store.remove(copy) }
        case .remove(let copy, let lastClaim): try await store.remove(copy, lastClaim: lastClaim)
        case .reassess(let copy):
            guard store.claims[copy] == nil else { return }
            try await handle(.released(copy, lastClaim: store.lastClaim(on: copy), others: [:]))
            wake()
        case .releaseUpload(let upload):
            try await local.disk("remove markers")
            holder.disk.removeStaging(of: upload)
            for copy in local.intake.forget(upload) { try await release(copy) }
        case .publish(let copies): store.published.formUnion(copies)
        case .publishAll:
            for copy in Set(holder.disk.files.keys).subtracting(store.published)
            where ReconcileWorkflow.isPublishable(copy, on: holder.id, in: peer.state) {
                store.published.insert(copy)
            }
        case .removeRecords(let uploads): try await removeRecords(uploads)
        case .removeUnusedRecords:
            let unused = peer.disk.rootRecords.keys.filter {
                ReconcileWorkflow.isRecordUnused($0, in: peer.state)
            }
            try await removeRecords(unused.sorted())
        case .drop(let drop, let roots):
            if try await store.remove(drop, ignoringReadsOf: roots) {
                return notify(.dropped(drop))
            }
            world.count(.postponedDrop)
            try await handle(.postponed(action))
        case .confirm(let drop):
            try await local.propose(
                .confirmDropped(holder.id, shard: drop.shard, generation: drop.generation))
            try await handle(.confirmed(drop))
        }
    }

    private func removeRecords(_ uploads: [UploadID]) async throws {
        for upload in uploads {
            guard let root = peer.disk.rootRecords[upload] else { continue }
            try await record(root)
            try await daemon.disk("remove a root record")
            peer.disk.rootRecords[upload] = nil
        }
    }
}
