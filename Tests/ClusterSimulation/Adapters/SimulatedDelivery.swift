import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Streams one shard and performs the actions of its `DeliveryMachine`.
final class SimulatedDelivery: Adapter {
    private typealias Event = DeliveryMachine.Event
    private typealias Body = Promise<SimulatedIntake.Body>

    private struct Stream {
        let target: DeliveryMachine.Target
        let body: Body
        let response: TaskScope.Pending<Receipt>
    }

    private static let outageLimit = 20_000

    unowned let daemon: SimulatedDaemon
    let place: Place
    /// The claimed replica on the coordinator.
    var own: ShardCopyID?
    private let plan: CommitMachine.Plan
    private var streams: [Stream] = []
    private var fragments: [ShardDescription] = []
    private var proposal: TaskScope.Pending<Outcome>?
    private var isCancelled = false
    /// Set if the shard has no spool: the files from which the others can be rebuilt.
    private var neededSourceCount: Int?
    private var storedStreamCount = 0
    private var finishedStreamCount = 0

    init(number: Int, of plan: CommitMachine.Plan, in daemon: SimulatedDaemon) {
        self.daemon = daemon
        self.plan = plan
        place = Place(upload: plan.upload, number: number)
    }

    func openStreams(mayOmitSpool: Bool) {
        guard let reservation = peer.state.reservation(place.upload, number: place.number) else {
            return
        }
        let index = peer.state.appliedIndex
        let targets = DeliveryMachine.streamTargets(
            of: reservation, coordinator: peer.id, in: peer.state, unreachable: daemon.unreachable)
        if mayOmitSpool, targets.count == reservation.peers.count {
            neededSourceCount = plan.options.policy.erasure?.dataCount ?? 1
        }
        for target in targets {
            let body = Body()
            let response = tasks.spawn { [self] in
                try await continuing(to: target.peer) {
                    try await daemon.intake.send(
                        body, as: .stream, at: place, to: target.peer,
                        allocationVersion: reservation.allocationVersion, minimumIndex: index)
                }
            }
            streams.append(Stream(target: target, body: body, response: response))
        }
    }

    /// Without a spool, a stream outlives its connection for as long as the holder's process runs.
    private func continuing<Value>(to holder: PeerID, _ send: () async throws -> Value)
        async throws -> Value
    {
        let server = world.peer(peer.state.owner(of: holder))
        weak let process = server?.daemon
        let deadline = world.now + Self.outageLimit
        while true {
            let result = try await attempt(send)
            switch result {
            case .failure(.timeout), .failure(.disconnected):
                guard neededSourceCount != nil, !isCancelled, world.now < deadline,
                    process != nil, server?.daemon === process
                else { return try result.get() }
                world.count(.continuedStream)
                try await tasks.sleep(250, "reconnect")
            default: return try result.get()
            }
        }
    }

    /// A command in flight may still reach the log.
    func cancel() {
        isCancelled = true
        proposal?.resolve(.failure(.cancelled))
        for stream in streams { stream.body.resolve(.interrupted) }
    }

    func run(_ shard: ShardDescription, then sequel: FinalSeal.Sequel) async throws {
        defer { cancel() }
        let format = peer.state.fragmentFormat
        if let scheme = plan.options.policy.redundancy.forShard(fileByteCount: shard.fileByteCount)
            .scheme
        {
            fragments = Content.fragments(of: shard, FragmentCode(scheme, format: format))
        }
        // A short shard stays in memory.
        if shard.fileByteCount <= SegmentPool.segmentByteCount { neededSourceCount = nil }
        if neededSourceCount != nil {
            world.count(.shardWithoutSpool)
            peer.disk.staging[place] = nil
        }
        var machine = DeliveryMachine(
            upload: place.upload, number: place.number, shard: shard, fragments: fragments,
            format: format, coordinator: peer.id, streams: streams.map(\.target),
            neededSourceCount: neededSourceCount, sequel: sequel)
        var events: [Event] = [.start]
        while !isCancelled {
            if !daemon.unreachable.isEmpty { world.newData?.noteFailedTransfer(at: place) }
            let actions = events.flatMap {
                machine.step($0, in: peer.state, unreachable: daemon.unreachable)
            }
            trace("delivery", events, actions)
            actions.forEach(checkNeedsNoSpool)
            if actions.isEmpty { return world.report("the delivery of \(shard.cid) is stuck") }
            if actions == [.finish] {
                if own == nil { peer.disk.staging[place] = nil }
                return
            }
            events = try await performConcurrently(actions, shard)
        }
        throw Failure.cancelled
    }

    /// A shard without a spool keeps every stream until it has ended, takes its other files only from
    /// the holders, and fails only if it has lost more files than its redundancy tolerates.
    private func checkNeedsNoSpool(_ action: DeliveryMachine.Action) {
        guard let neededSourceCount else { return }
        switch action {
        case .install: world.report("a shard without a spool is installed")
        case .send(let send) where !send.usesStream && send.sources.count < neededSourceCount:
            world.report("a file is rebuilt from \(send.sources.count) others")
        case .perform(.reallocateShard) where finishedStreamCount < streams.count:
            world.report("a shard without a spool is reallocated before its streams have ended")
        case .fail(.undeliverable(.tooFewFiles)):
            world.count(.lostOpenShard)
            if finishedStreamCount < streams.count || storedStreamCount >= neededSourceCount {
                world.report("a shard fails although its holders can have enough of its files")
            }
        default: break
        }
    }

    /// Whether enough sources of a rebuilt file can be read.
    private func canRead(_ sources: [DeliveryMachine.Source]) async throws -> Bool {
        var readableCount = 0
        for source in sources {
            let result = try await attempt {
                try await continuing(to: source.target.peer) {
                    try await daemon.call(holder: source.target.peer, "read a signed file") {
                        $0.store.holder.disk.files[source.file]?.isCorrect == true
                    }
                }
            }
            if case .success(true) = result { readableCount += 1 }
        }
        return readableCount >= neededSourceCount ?? 0
    }

    private func performConcurrently(_ actions: [DeliveryMachine.Action], _ shard: ShardDescription)
        async throws -> [Event]
    {
        let running = actions.map { action in tasks.spawn { try await self.perform(action, shard) }
        }
        var results: [Result<Event, Failure>] = []
        for task in running {
            let result = try await tasks.wait(for: task)
            results.insert(result, at: world.random(0...results.count))
        }
        return try results.map { try $0.get() }
    }

    private func perform(_ action: DeliveryMachine.Action, _ shard: ShardDescription) async throws
        -> Event
    {
        switch action {
        case .install:
            let copy = try await install(shard.cid)
            return .stored(peer.directory.receipt(for: shard, generation: copy.generation))
        case .renew(let generation):
            guard let old = own else { preconditionFailure("renewal follows installation") }
            own = try await daemon.reconciler.renewClaim(on: old, generation: generation)
            return .stored(peer.directory.receipt(for: shard, generation: generation))
        case .send(let send):
            if !send.usesStream, !send.sources.isEmpty {
                guard try await canRead(send.sources) else {
                    return .rebuildFailed(send.target.peer, cause: "too few holders respond")
                }
                world.count(.rebuiltFromHolders)
            }
            let result = try await attempt { try await transmit(send) }
            if case .success(let receipt) = result { return .stored(receipt) }
            if world.mistake == .forgesReceipt, let target = world.holder(send.target.peer) {
                return .stored(target.receipt(for: send.file, generation: 0))
            }
            world.newData?.noteFailedTransfer(at: place)
            switch result {
            case .failure(.timeout), .failure(.disconnected): return .peerFailed(send.target.peer)
            default: return .sendFailed(send.target.peer)
            }
        case .perform(let command): return try await propose(command, untilKnown: false)
        case .settle(let command): return try await propose(command, untilKnown: true)
        case .fail(.refused(let refusal)): throw Failure.refused(refusal)
        case .fail(let failure): throw Failure.rejected("\(failure.error)")
        case .finish: preconditionFailure("`finish` is the only action of its step")
        }
    }

    private func install(_ shard: CID) async throws -> ShardCopyID {
        if let own { return own }
        let copy = ShardCopyID(
            shard: shard, generation: peer.state.generationToStore(ofShard: shard, on: peer.id))
        if plan.isResumable { try await daemon.intake.writeMarker(shard, at: place) }
        let file = SimulatedDisk.File(
            isCorrect: peer.disk.staging[place]?.blocks == world.content.blocks(of: shard))
        try await daemon.store.install(file, as: copy, from: place)
        own = copy
        return copy
    }

    private func transmit(_ send: DeliveryMachine.Send) async throws -> Receipt {
        let file = world.mistake == .sendsWrongFragment ? fragments.first ?? send.file : send.file
        if send.usesStream, let stream = streams.first(where: { $0.target == send.target }) {
            stream.body.resolve(.complete(file))
            defer { finishedStreamCount += 1 }
            let receipt = try await tasks.wait(for: stream.response).get()
            storedStreamCount += 1
            world.count(.streamedFile)
            return receipt
        }
        let framing: ShardFraming =
            fragments.isEmpty ? .archive(shard: file.cid, blockCount: file.blockCount) : .stream
        return try await daemon.intake.send(
            Body(.complete(file)), as: framing, at: place, to: send.target.peer,
            allocationVersion: send.allocationVersion, minimumIndex: send.minimumIndex)
    }

    private func propose(_ command: Command, untilKnown: Bool) async throws -> Event {
        let pending = tasks.spawn { try await self.daemon.perform(command, untilKnown: untilKnown) }
        proposal = pending
        switch try await tasks.wait(for: pending) {
        case .success: return .applied
        case .failure(.refused(let refusal)): return .refused(refusal)
        case .failure(let failure): throw failure
        }
    }
}
