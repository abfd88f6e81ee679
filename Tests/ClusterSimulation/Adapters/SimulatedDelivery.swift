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

    unowned let daemon: SimulatedDaemon
    let place: Place
    /// The claimed replica on the coordinator.
    var own: ShardCopyID?
    private let plan: CommitMachine.Plan
    private var streams: [Stream] = []
    private var fragments: [ShardDescription] = []
    private var proposal: TaskScope.Pending<Outcome>?
    private var isCancelled = false

    init(number: Int, of plan: CommitMachine.Plan, in daemon: SimulatedDaemon) {
        self.daemon = daemon
        self.plan = plan
        place = Place(upload: plan.upload, number: number)
    }

    func openStreams() {
        guard let reservation = peer.state.reservation(place.upload, number: place.number) else {
            return
        }
        let index = peer.state.appliedIndex
        for target in DeliveryMachine.streamTargets(
            of: reservation, coordinator: peer.id, in: peer.state, unreachable: daemon.unreachable)
        {
            let body = Body()
            let response = tasks.spawn { [self] in
                try await daemon.intake.send(
                    body, as: .stream, at: place, to: target.peer,
                    allocationVersion: reservation.allocationVersion, minimumIndex: index)
            }
            streams.append(Stream(target: target, body: body, response: response))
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
        var machine = DeliveryMachine(
            upload: place.upload, number: place.number, shard: shard, fragments: fragments,
            format: format, coordinator: peer.id, streams: streams.map(\.target), sequel: sequel)
        var events: [Event] = [.start]
        while !isCancelled {
            if !daemon.unreachable.isEmpty { world.newData?.noteFailedTransfer(at: place) }
            let actions = events.flatMap {
                machine.step($0, in: peer.state, unreachable: daemon.unreachable)
            }
            trace("delivery", events, actions)
            if actions.isEmpty { return world.report("the delivery of \(shard.cid) is stuck") }
            if actions == [.finish] {
                if own == nil { peer.disk.staging[place] = nil }
                return
            }
            events = try await performConcurrently(actions, shard)
        }
        throw Failure.cancelled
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
            let receipt = try await tasks.wait(for: stream.response).get()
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
