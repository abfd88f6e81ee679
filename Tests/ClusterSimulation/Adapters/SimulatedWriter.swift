import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Packs blocks into shards and performs the actions of a `CommitMachine`.
final class SimulatedWriter: Adapter {
    static let abortReason = "simulated failure"

    unowned let daemon: SimulatedDaemon
    private(set) var machine: CommitMachine
    private(set) var storedByteCount = 0
    /// The blocks of the closed shards.
    private(set) var index = BlockIndex()
    let files: SimulatedSpool
    private var packer: ShardPacker

    init(_ plan: CommitMachine.Plan, in daemon: SimulatedDaemon) {
        self.daemon = daemon
        machine = CommitMachine(plan)
        packer = ShardPacker(limit: plan.options.shardLimitByteCount)
        files = SimulatedSpool(plan, in: daemon)
    }

    convenience init(options: UploadOptions, in daemon: SimulatedDaemon) {
        self.init(
            CommitMachine.Plan(upload: daemon.peer.world.makeUploadID(), options: options),
            in: daemon)
    }

    var upload: UploadID { machine.plan.upload }

    func append(_ block: Block, isReplay: Bool = false) async throws {
        if try packer.add(blockByteCount: block.byteCount) {
            try await closeShard { .closeShard($0) }
            try await request(.beginShard(storedByteCount: storedByteCount, isReplay: isReplay))
        }
        storedByteCount += block.byteCount
        files.openBlocks.append(block)
        guard !isReplay, let shard = machine.openShard, !shard.isSealed else { return }
        let needed = files.openBlocks.fileByteCount
        if needed > shard.writableByteCount { try await request(.grow(fileByteCount: needed)) }
        try await files.write(block, number: shard.number)
    }

    func resume() async throws {
        try await request(.resume)
        if let shard = machine.openShard, !shard.isSealed { try files.reopen(number: shard.number) }
    }

    func seal(attempting completion: FinalSeal.Completion? = nil) async throws {
        try await closeShard { .closeLastShard($0, completion: completion) }
        try await request(.seal)
    }

    func sealAndCommit(_ content: CommitMachine.Content) async throws {
        world.unacknowledgedRoots.insert(content.root)
        try await closeShard { .closeLastShardOfEdit($0, content) }
        try await request(.seal)
        try await request(.commit(content))
    }

    func request(_ request: CommitMachine.Event) async throws {
        var event = world.mistake?.alter(request) ?? request
        repeat {
            let actions = try machine.step(event, in: peer.state, at: peer.wallClock)
            trace("commit", event, actions)
            for action in world.mistake?.alter(actions) ?? actions { try await perform(action) }
            event = .done
        } while machine.isBusy
    }

    func abortingOnFailure<Value>(_ body: () async throws -> Value) async throws -> Value {
        let result = try await attempt(body)
        if case .failure = result { try await abort() }
        return try result.get()
    }

    func abort() async throws { try await cleanUp(machine.abort(reason: Self.abortReason)) }

    func cleanUp(_ steps: [CommitMachine.CleanUp]) async throws {
        for step in steps { try await attempt { try await perform(cleanUp: step) } }
    }

    private func closeShard(with event: (CID) -> CommitMachine.Event) async throws {
        guard machine.openShard != nil else { return }
        let cid = world.content.shard(files.openBlocks).cid
        for block in files.openBlocks { index[block] = cid }
        try await request(event(cid))
    }

    private func perform(_ action: CommitMachine.Action) async throws {
        switch action {
        case .register: daemon.liveUploads.insert(upload)
        case .perform(let command): try await daemon.perform(command)
        case .settle(let command):
            if case .commitUpload(_, let commit) = command, commit.composition != nil {
                world.unacknowledgedRoots.insert(commit.root)
            }
            world.provokeCrash(of: peer)
            try await daemon.perform(command, untilKnown: true)
        case .catchUp: try await attempt { try await daemon.catchUp() }
        case .synchronizeClock: try await tasks.sleep(world.random(0...20), "read clocks")
        case .wait(let duration):
            world.growth?.checkMayWait(for: peer.state.shards(ofUpload: upload), in: peer.state)
            try await tasks.sleep(duration.inMilliseconds, "wait")
        case .startWriter(let number, let mode):
            let mayOmitSpool = machine.openShard?.mayOmitSpool == true
            files.start(number: number, mode: mode, mayOmitSpool: mayOmitSpool)
        case .reserveSpool: try await daemon.disk("reserve the spool", needsSpace: true)
        case .closeFile(let number, let shard): try await files.close(number: number, as: shard)
        case .deliver(let number, let sequel): files.deliver(number: number, then: sequel)
        case .awaitDelivery(let number): try await files.awaitDelivery(number: number)
        case .writeRootRecord(let record):
            try await daemon.disk("write a root record", needsSpace: true)
            peer.disk.rootRecords[upload] = record.commit.root
        case .requireRecord(let root):
            try await daemon.reconciler.record(root)
            world.unacknowledgedRoots.remove(root)
        case .cleanUp(let step): try await cleanUp([step])
        }
    }

    private func perform(cleanUp step: CommitMachine.CleanUp) async throws {
        switch step {
        case .makeReadable(let copies):
            daemon.store.published.formUnion(copies.filter { peer.disk.files[$0] != nil })
        case .stopWriting: try await files.stop()
        case .recordAbort(let reason):
            try await daemon.perform(.abortUpload(upload, reason: reason))
        case .releaseClaims:
            for (_, copy) in files.takeClaims() { try await daemon.reconciler.release(copy) }
        case .leaveClaims:
            for (place, copy) in files.takeClaims() { daemon.intake.keep(copy, at: place) }
        case .removeStaging:
            try await daemon.disk("remove staging files")
            if world.mistake != .leavesStaging { peer.disk.removeStaging(of: upload) }
        case .unregister: daemon.unregister(upload)
        }
    }
}

extension SimulatedDaemon {
    /// Stores an index through its own upload and attaches it to a layout.
    func publish(_ index: BlockIndex, for layout: UploadID) async throws {
        guard let data = peer.state.layer(layout) else {
            throw Failure.refused(.unknownUpload(layout))
        }
        let page = peer.world.content.page(of: index)
        var options = UploadOptions(
            name: "", policy: data.policy.forIndex, shardLimitByteCount: nil, coordinator: peer.id,
            expectedByteCount: page.byteCount)
        options.purpose = .index
        var plan = CommitMachine.Plan(upload: peer.world.makeUploadID(), options: options)
        plan.reservesOnOpening = true
        let writer = SimulatedWriter(plan, in: self)
        let attachment = FinalSeal.Completion.index(plan.upload, layout: layout, shardCount: 1)
        try await writer.abortingOnFailure {
            try await writer.request(.open)
            try await writer.append(page)
            try await writer.seal(attempting: attachment)
            try await writer.request(.finish(attachment.command))
        }
    }
}
