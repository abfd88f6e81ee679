import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// A sealed shard, for the transfers that are not streamed.
enum SpooledShard: Sendable {
    case file(ShardFile)
    case memory(BufferedFile)

    var byteCount: Int {
        switch self {
        case .file(let file): file.byteCount
        case .memory(let file): file.byteCount
        }
    }

    /// Returns a function that reads ranges of the shard. It blocks.
    func makeReader() -> @Sendable (Range<Int>) throws -> ByteBuffer {
        switch self {
        case .file(let file): { [reader = file.makeReader()] in try reader.readBuffer($0) }
        case .memory(let file): { file.read($0) }
        }
    }
}

/// Performs the transfers of one shard.
struct ShardSender: Sendable {
    let upload: UploadID
    let number: Int
    let environment: TransferEnvironment

    func makeStream(
        to target: DeliveryMachine.Target, admission: StreamAdmission, allocationVersion: Int,
        minimumIndex: LogIndex
    ) -> ShardStream {
        let transfer = makeTransfer(.stream, allocationVersion, minimumIndex)
        return ShardStream(admission: admission) {
            try await transmit(transfer, body: $0, to: target.peer)
        }
    }

    func perform(
        _ send: DeliveryMachine.Send, stream: ShardStream?, spool: SpooledShard,
        scheme: ErasureScheme?, isReplayed: Bool
    ) async -> DeliveryMachine.Event {
        let peer = send.target.peer
        var owner = peer
        do {
            owner = try await record(of: peer).owner
            let signed: SignedReceipt
            if send.usesStream, let stream {
                signed = try await stream.finish(as: send.file.cid)
            } else {
                signed = try await transmit(spool, scheme: scheme, for: send)
            }
            let receipt = try signed.verified(
                shard: send.file.cid, upload: upload, number: number, from: peer, signedBy: owner)
            TransferMetrics.countDelivery(wasStreamed: send.usesStream && !isReplayed)
            return .stored(receipt)
        } catch {
            if !Task.isCancelled { report(error, of: send) }
            switch error {
            case PeerError.unreachable(owner, _), PeerError.refused(_, status: 503, _):
                return .peerFailed(peer)
            default: return .sendFailed(peer)
            }
        }
    }

    private func report(_ error: any Error, of send: DeliveryMachine.Send) {
        let metadata: Logger.Metadata = [
            "shard": "\(send.file.cid)", "peer": "\(send.target.peer)", "error": "\(error)",
        ]
        if send.usesStream, (error as? PeerError)?.isOfPeer != true {
            environment.log.info("shard stream interrupted; using the spool", metadata: metadata)
        } else {
            environment.log.warning("cannot deliver a shard to a server", metadata: metadata)
        }
    }

    private func transmit(
        _ spool: SpooledShard, scheme: ErasureScheme?, for send: DeliveryMachine.Send
    ) async throws -> SignedReceipt {
        let workers = environment.storage.workers
        if let fragment = send.target.fragment, let scheme {
            return try await transmit(
                makeTransfer(.stream, send.allocationVersion, send.minimumIndex),
                body: SpooledFragment(fragment, of: spool, scheme: scheme, workers: workers),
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
