import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Performs the transfers of one shard.
struct ShardSender: Sendable {
    typealias Send = DeliveryMachine.Send
    typealias Streams = [DeliveryMachine.Target: ShardStream]

    /// Where the files that were not streamed come from.
    enum Origin: Sendable {
        case spool(SpooledShard)
        case holders(HeldShard)
    }

    let upload: UploadID
    let number: Int
    let environment: TransferEnvironment

    /// - Parameter quorum: Set if the shard has no spool.
    func makeStream(
        to target: DeliveryMachine.Target, admission: StreamAdmission, allocationVersion: Int,
        minimumIndex: LogIndex, quorum: StreamQuorum? = nil, isRemote: Bool = false
    ) -> ShardStream {
        let transfer = makeTransfer(.stream, allocationVersion, minimumIndex)
        let interval = environment.timers.streamCheck
        guard let quorum, isRemote else {
            return ShardStream(admission: admission, interval: interval, quorum: quorum) {
                try await transmit(transfer, body: $0, to: target.peer)
            }
        }
        let step = admission.confirmationByteCount
        return ShardStream(
            queue: PieceQueue(confirmationByteCount: step), admission: admission,
            interval: interval, quorum: quorum
        ) { queue in
            try await quorum.sendContinuing(queue) { offset in
                var part = transfer
                part.continuation = .init(offset: offset, confirmationByteCount: step)
                return try await transmit(part, body: queue, to: target.peer)
            }
        }
    }

    func makeTap(
        _ code: FragmentCode, for streams: Streams,
        whenEncoded: @escaping ([ShardDescription]) -> Void
    ) throws -> FragmentTap {
        var numbered: [Int: ShardStream] = [:]
        for (target, stream) in streams {
            if let fragment = target.fragment { numbered[fragment] = stream }
        }
        return try FragmentTap(
            code, streams: numbered, hashers: environment.storage.hashers,
            budget: environment.encodingBudget, whenEncoded: whenEncoded)
    }

    /// Performs the sends of one round concurrently.
    ///
    /// - Parameter code: `nil` for replicas.
    func perform(_ sends: [Send], streams: Streams, origin: Origin, code: FragmentCode?) async
        -> [DeliveryMachine.Event]
    {
        let others = sends.filter { !$0.usesStream }
        async let completed = perform(sends.filter(\.usesStream)) { send in
            guard let stream = streams[send.target] else {
                preconditionFailure("a delivery uses only the streams that it was given")
            }
            return try await stream.finish(as: send.file.cid)
        }
        let sent =
            if let code, others.count > 1 {
                await performInOnePass(others, from: origin, code: code)
            } else {
                await perform(others) { try await transmit(origin, code: code, for: $0) }
            }
        return await completed + sent
    }

    /// Reads and encodes the shard once. Separately, each parity fragment would read all of it.
    ///
    /// The final frames carry the CIDs of the first encoding, so holders detect a corrupt origin.
    private func performInOnePass(_ sends: [Send], from origin: Origin, code: FragmentCode)
        async -> [DeliveryMachine.Event]
    {
        let admission = StreamAdmission(streamCount: sends.count, limits: environment.streamLimits)
        admission.closeShard()
        let streams = sends.reduce(into: Streams()) { streams, send in
            streams[send.target] = makeStream(
                to: send.target, admission: admission, allocationVersion: send.allocationVersion,
                minimumIndex: send.minimumIndex)
        }
        defer { for stream in streams.values { stream.cancel() } }
        do {
            let pieces =
                switch origin {
                case .spool(let spool): spool.makeScanner(on: environment.storage.workers)
                case .holders(let held): held.makeDecoder(code: code)
                }
            try await makeTap(code, for: streams) { _ in }.encode(pieces)
        } catch {
            return await perform(sends) { _ in throw error }
        }
        return await perform(sends) { send in
            do {
                if let stream = streams[send.target] {
                    return try await stream.finish(as: send.file.cid)
                }
            } catch is ShardStream.Interruption {
                // This holder delayed the others. Alone, it may take as long as it needs.
            }
            return try await transmit(origin, code: code, for: send)
        }
    }

    private func perform(
        _ sends: [Send], using transfer: @escaping @Sendable (Send) async throws -> SignedReceipt
    ) async -> [DeliveryMachine.Event] {
        await withTaskGroup(of: DeliveryMachine.Event.self) { group in
            for send in sends { group.addTask { await outcome(of: send, using: transfer) } }
            return await group.reduce(into: []) { $0.append($1) }
        }
    }

    private func outcome(of send: Send, using transfer: (Send) async throws -> SignedReceipt) async
        -> DeliveryMachine.Event
    {
        let peer = send.target.peer
        var owner = peer
        do {
            owner = try await record(of: peer).owner
            let receipt = try await transfer(send).verified(
                shard: send.file.cid, upload: upload, number: number, from: peer, signedBy: owner)
            TransferMetrics.countDelivery(of: send)
            return .stored(receipt)
        } catch let failure as TransferFailure {
            return .rebuildFailed(peer, cause: failure.description)
        } catch {
            if !Task.isCancelled { report(error, of: send) }
            switch error {
            case PeerError.unreachable(owner, _), PeerError.refused(_, status: 503, _):
                return .peerFailed(peer)
            default: return .sendFailed(peer)
            }
        }
    }

    private func report(_ error: any Error, of send: Send) {
        let metadata: Logger.Metadata = [
            "shard": "\(send.file.cid)", "peer": "\(send.target.peer)", "error": "\(error)",
        ]
        if send.usesStream, (error as? PeerError)?.isOfPeer != true {
            environment.log.info(
                "shard stream interrupted; sending the file again", metadata: metadata)
        } else {
            environment.log.warning("cannot deliver a shard to a server", metadata: metadata)
        }
    }

    private func transmit(_ origin: Origin, code: FragmentCode?, for send: Send) async throws
        -> SignedReceipt
    {
        switch origin {
        case .spool(let spool): try await transmit(spool, code: code, for: send)
        case .holders(let held): try await transmit(held, code: code, for: send)
        }
    }

    private func transmit(_ held: HeldShard, code: FragmentCode?, for send: Send) async throws
        -> SignedReceipt
    {
        if let fragment = send.target.fragment, let code {
            return try await transmit(
                makeTransfer(.stream, send.allocationVersion, send.minimumIndex),
                body: held.fragment(fragment, as: send.file.cid, code: code), to: send.target.peer)
        }
        let framing = ShardFraming.archive(shard: send.file.cid, blockCount: send.file.blockCount)
        return try await transmit(
            makeTransfer(framing, send.allocationVersion, send.minimumIndex), body: held.archive,
            isHashed: false, to: send.target.peer)
    }

    private func transmit(
        _ spool: SpooledShard, code: FragmentCode?, for send: Send
    ) async throws -> SignedReceipt {
        let workers = environment.storage.workers
        if let fragment = send.target.fragment, let code {
            return try await transmit(
                makeTransfer(.stream, send.allocationVersion, send.minimumIndex),
                body: SpooledFragment(fragment, of: spool, code: code, workers: workers),
                to: send.target.peer)
        }
        let framing = ShardFraming.archive(shard: send.file.cid, blockCount: send.file.blockCount)
        let transfer = makeTransfer(framing, send.allocationVersion, send.minimumIndex)
        switch spool {
        case .file(let file):
            // These bytes are read back without being hashed.
            return try await transmit(
                transfer, body: ShardPieces(shard: file, workers: workers), isHashed: false,
                to: send.target.peer)
        case .memory(let file):
            let body = PieceQueue(ShardStream.pieces(of: file.payload))
            return try await transmit(transfer, body: body, to: send.target.peer)
        }
    }

    private func transmit<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, isHashed: Bool = true, to peer: PeerID
    ) async throws -> SignedReceipt where Body.Element == ByteBuffer {
        try await environment.router.send(
            transfer, body: body, isHashed: isHashed, to: record(of: peer))
    }

    private func record(of holder: PeerID) async throws -> PeerRecord {
        // The reservation that names the holder is already applied.
        let record = try await environment.driver.read(.applied) { $0.peer(holder) }
        guard let record else { throw PeerError.noAddress(holder) }
        return record
    }

    private func makeTransfer(
        _ framing: ShardFraming, _ allocationVersion: Int, _ minimumIndex: LogIndex
    ) -> ShardTransfer {
        ShardTransfer(
            upload: upload, number: number, framing: framing, allocationVersion: allocationVersion,
            attempt: environment.attempts.nextNumber(), minimumIndex: minimumIndex)
    }
}
