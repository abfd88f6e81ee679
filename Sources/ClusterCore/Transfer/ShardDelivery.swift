import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Streams one shard while it is written, then drives its `DeliveryMachine`.
package final class ShardDelivery: Sendable {
    private typealias Target = DeliveryMachine.Target

    /// The sealed shard and what is needed to send it.
    private struct Source: Sendable {
        let staged: StagedShard
        /// `nil` if only its holders have its bytes.
        let spool: SpooledShard?
        /// `nil` for replicas.
        let code: FragmentCode?
        let fragments: [ShardDescription]
    }

    /// How the open shard is sent.
    private struct Outlet {
        var streams: [Target: ShardStream] = [:]
        var admission: StreamAdmission?
        /// Set if the shard has no spool.
        var quorum: StreamQuorum?
        var code: FragmentCode?
        /// Whether the local file may become a replica.
        var mayStay = false
        /// Set once they are encoded.
        var fragments: [ShardDescription] = []
    }

    private let upload: UploadID
    private let number: Int
    private let isResumable: Bool
    private let environment: TransferEnvironment
    private let sender: ShardSender
    /// The writer's task sets it, and the task that calls `run` reads it.
    private let outlet = Mutex(Outlet())

    /// - Parameter isResumable: A later process must be able to find the local replica.
    package init(
        upload: UploadID, number: Int, isResumable: Bool = false,
        in environment: TransferEnvironment
    ) {
        self.upload = upload
        self.number = number
        self.isResumable = isResumable
        self.environment = environment
        sender = ShardSender(upload: upload, number: number, environment: environment)
    }

    deinit { cancel() }

    /// Prepares a stream to each holder of a new shard. A resumed shard is not streamed.
    ///
    /// - Parameter mayOmitSpool: The streams become the only copy if all can be opened.
    func openStreams(mayOmitSpool: Bool) async throws {
        let opened = try await environment.driver.read { [self] in
            makeOutlet(mayOmitSpool: mayOmitSpool, in: $0)
        }
        outlet.withLock { $0 = opened }
    }

    var hasSpool: Bool { outlet.withLock { $0.quorum == nil } }

    /// Valid while the shard is open.
    var hasLostStream: Bool { outlet.withLock { $0.streams.values.contains { !$0.isOpen } } }

    /// Sends the shard to the streams while `writer` fills it.
    func stream(from writer: ShardWriter) throws {
        let opened = outlet.withLock { $0 }
        guard !opened.streams.isEmpty else { return }
        if opened.quorum != nil {
            writer.omitFile()
        } else if !isResumable, !opened.mayStay {
            writer.makeTransient()
        }
        guard let code = opened.code else {
            return writer.attach(ReplicaTap(streams: Array(opened.streams.values)))
        }
        let tap = try sender.makeTap(code, for: opened.streams) { fragments in
            self.outlet.withLock { $0.fragments = fragments }
        }
        writer.attach(tap)
    }

    /// Declares that the shard has all its blocks, so that the next one can be admitted.
    func endInput() { outlet.withLock { $0.admission }?.closeShard() }

    /// Delivers and seals the shard.
    ///
    /// - Parameters:
    ///   - own: A claimed replica that is already on this peer; `staged` is then its file.
    ///   - sequel: What the command that seals it does besides.
    /// - Returns: The claimed replica on this peer, if any. A local fragment is claimed by
    ///   `ReceivedShards` instead, like any received file.
    package func run(
        _ staged: StagedShard, own: ShardCopyID? = nil,
        then sequel: FinalSeal.Sequel = FinalSeal.Sequel()
    ) async throws -> ShardCopyID? {
        defer { cancel() }
        var own = own
        do {
            let source = try await open(staged)
            try await deliver(source, then: sequel, own: &own)
            if own == nil, case .file? = source.spool { try await removeSpool() }
            return own
        } catch {
            if let own { environment.claims.leave(own, of: upload, number: number) }
            throw error
        }
    }

    /// Ends the streams. Their receivers discard what they have.
    package func cancel() {
        endInput()
        for stream in outlet.withLock({ Array($0.streams.values) }) { stream.cancel() }
    }

    // MARK: Preparation

    private func makeOutlet(mayOmitSpool: Bool, in state: PinsetState) -> Outlet {
        guard let reservation = state.reservation(upload, number: number) else { return Outlet() }
        let targets = DeliveryMachine.streamTargets(
            of: reservation, coordinator: environment.id, in: state,
            unreachable: environment.router.unreachableHolders(in: state))
        let admission = StreamAdmission(
            streamCount: targets.count, limits: environment.streamLimits)
        var outlet = Outlet(admission: admission)
        outlet.code = state.upload(upload)?.options.policy.erasure.map(state.newCode)
        outlet.mayStay = outlet.code == nil && state.peer(environment.id)?.storesShards != false
        if mayOmitSpool, targets.count == reservation.peers.count, admission.admit() {
            outlet.quorum = StreamQuorum(
                neededCount: outlet.code?.scheme.dataCount ?? 1,
                outageLimit: environment.timers.holderOutage)
        }
        for target in targets {
            outlet.streams[target] = sender.makeStream(
                to: target, admission: admission, allocationVersion: reservation.allocationVersion,
                minimumIndex: state.appliedIndex, quorum: outlet.quorum,
                isRemote: state.owner(of: target.peer) != environment.id)
        }
        return outlet
    }

    private func open(_ staged: StagedShard) async throws -> Source {
        let workers = environment.storage.workers
        let streamed = outlet.withLock { $0 }
        var fragments = streamed.fragments
        guard staged.hasContents else {
            return Source(staged: staged, spool: nil, code: streamed.code, fragments: fragments)
        }
        let current = try await environment.driver.read { [upload] state in
            let redundancy = state.upload(upload)?.options.policy.redundancy
            return redundancy?.forShard(fileByteCount: staged.fileByteCount).scheme
                .map(state.newCode)
        }
        // The holders of the streams keep their format, even if a cluster version has become active.
        let code = fragments.isEmpty ? current : streamed.code
        if let buffered = staged.buffered, code == nil || !fragments.isEmpty {
            return Source(
                staged: staged, spool: .memory(buffered), code: code, fragments: fragments)
        }
        // Opened now, because installing the local replica renames the file.
        let (saved, spool) = try await workers.run {
            let saved = try staged.saved()
            return (saved, try saved.open())
        }
        if let code, fragments.isEmpty {
            fragments = try await SpooledFragment.describeAll(
                of: spool, shard: staged.shardDescription, code: code, workers: workers)
        }
        return Source(staged: saved, spool: .file(spool), code: code, fragments: fragments)
    }

    // MARK: Driving the machine

    private func deliver(_ source: Source, then sequel: FinalSeal.Sequel, own: inout ShardCopyID?)
        async throws
    {
        let streamed = outlet.withLock { $0 }
        var machine = DeliveryMachine(
            upload: upload, number: number, shard: source.staged.shardDescription,
            fragments: source.fragments, format: source.code?.format ?? .sha256Cells,
            coordinator: environment.id, streams: Array(streamed.streams.keys),
            neededSourceCount: source.spool == nil ? streamed.quorum?.neededCount : nil,
            sequel: sequel)
        var events: [DeliveryMachine.Event] = [.start]
        while !events.isEmpty {
            let (next, actions) = try await environment.driver.read {
                [self, machine, events] state -> (DeliveryMachine, [DeliveryMachine.Action]) in
                var next = machine
                let unreachable = environment.router.unreachableHolders(in: state)
                let actions = events.flatMap { next.step($0, in: state, unreachable: unreachable) }
                return (next, actions)
            }
            if actions == [.finish] { return }
            for case .fail(let failure) in actions { throw failure.error }
            machine = next
            events = try await perform(actions, source, own: &own)
        }
        preconditionFailure("a delivery ends with finish or fail")
    }

    private func perform(
        _ actions: [DeliveryMachine.Action], _ source: Source, own: inout ShardCopyID?
    ) async throws -> [DeliveryMachine.Event] {
        var events: [DeliveryMachine.Event] = []
        let sends = actions.compactMap { if case .send(let send) = $0 { send } else { nil } }
        // The other holders sync their files while this peer syncs its own.
        async let transmitted = transmit(sends, source)
        for action in actions {
            switch action {
            case .install:
                let copy = if let own { own } else { try await install(source.staged) }
                own = copy
                try await environment.claims.settleDamage(replacedBy: copy)
                events.append(.stored(environment.receipt(for: copy, of: source.staged)))
            case .renew(let generation):
                guard let old = own else { preconditionFailure("renewal follows installation") }
                let copy = try await environment.claims.renewClaim(
                    on: old, generation: generation)
                own = copy
                events.append(.stored(environment.receipt(for: copy, of: source.staged)))
            case .perform(let command):
                events.append(try await propose(command, untilKnown: false))
            case .settle(let command):
                events.append(try await propose(command, untilKnown: true))
            case .send, .finish, .fail: break
            }
        }
        return try await events + transmitted
    }

    private func propose(
        _ command: Command, untilKnown: Bool
    ) async throws -> DeliveryMachine.Event {
        do {
            if untilKnown {
                try await environment.driver.settle(command)
            } else {
                try await environment.driver.perform(command)
            }
            return .applied
        } catch let error as CommandRefused {
            return .refused(error.refusal)
        }
    }

    private func transmit(
        _ sends: [DeliveryMachine.Send], _ source: Source
    ) async throws -> [DeliveryMachine.Event] {
        guard let sources = sends.first?.sources else { return [] }
        let origin: ShardSender.Origin =
            source.spool.map { .spool($0) }
            ?? .holders(HeldShard(source.staged, on: sources, in: environment))
        let events = await sender.perform(
            sends, streams: outlet.withLock { $0.streams }, origin: origin, code: source.code)
        // A cancelled transfer must not count against its peer.
        try Task.checkCancellation()
        return events
    }

    // MARK: Local files

    private func install(_ staged: StagedShard) async throws -> ShardCopyID {
        let generation = try await environment.claims.generation(ofShard: staged.cid)
        let copy = ShardCopyID(shard: staged.cid, generation: generation)
        if isResumable {
            try await environment.storage.workers.run { [self] in
                try environment.storage.received.announce(upload, number: number, shard: staged.cid)
            }
        }
        try await environment.capacity.install(staged, as: copy, of: upload, number: number)
        return copy
    }

    private func removeSpool() async throws {
        try await environment.storage.workers.run { [self] in
            try environment.storage.store.staging.remove(upload: upload.description, number: number)
        }
    }
}

extension StagedShard {
    var shardDescription: ShardDescription {
        ShardDescription(
            cid: cid, blockCount: blockCount, payloadByteCount: payloadByteCount,
            fileByteCount: fileByteCount, depth: depth, compressedByteCount: compressedByteCount)
    }
}
