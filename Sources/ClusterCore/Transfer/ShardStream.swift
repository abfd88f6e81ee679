import Multiformats
import NIOCore
import PeerRuntime
import PosixIO
import ShardStorage
import Synchronization

/// Sends an open shard or fragment to one peer.
///
/// A stream never fails its producer. After an error it discards its input, and `finish` throws.
final class ShardStream: Sendable {
    /// Performs the request, with the queue as its body.
    typealias Request = @Sendable (PieceQueue) async throws -> SignedReceipt

    /// Why a stream was given up without an error of the peer.
    enum Interruption: String, Error, CustomStringConvertible {
        case slow = "the server receives too slowly"
        case idle = "the upload is idle"
        case overBudget = "too many streams are open"

        var description: String { rawValue }
    }

    /// The most that is encrypted in one step. A connection keeps its largest ciphertext buffer.
    static let pieceByteCount = SegmentPool.segmentByteCount / 4
    static let startByteCount = 256 << 10
    /// Intervals without progress before an idle stream ends, well within the connection's timeouts.
    private static let idleIntervalLimit = 5

    private let queue: PieceQueue
    private let admission: StreamAdmission
    private let quorum: StreamQuorum?
    private let interval: Duration
    private let request: Request
    /// Unstructured, because it spans many calls of the writer. `finish` awaits it; `cancel` ends it.
    private let task = Mutex<Task<SignedReceipt, any Error>?>(nil)

    /// - Parameters:
    ///   - interval: The time over which its progress is compared with that of other streams.
    ///   - quorum: Set if the shard has no spool.
    init(
        queue: PieceQueue = PieceQueue(), admission: StreamAdmission, interval: Duration,
        quorum: StreamQuorum? = nil, request: @escaping Request
    ) {
        self.queue = queue
        self.admission = admission
        self.interval = interval
        self.quorum = quorum
        self.request = request
        quorum?.insert(queue)
    }

    deinit { cancel() }

    /// Before `finish`, `false` means that the stream has failed.
    var isOpen: Bool { !queue.status.isClosed }

    /// Queues the buffers without copying them, and waits while the queue is full. Buffers that are
    /// written together cost one wake-up of the connection.
    func write(contentsOf buffers: [ByteBuffer]) async {
        queue.push(Self.pieces(of: buffers))
        // A small shard waits for its CID, which may show that the peer already has it.
        if queue.status.queuedByteCount >= Self.startByteCount { start() }
        let capacity = admission.queueByteCount(isConfirmed: queue.confirmationByteCount != nil)
        do { try await queue.waitForSpace(capacity: capacity) } catch { cancel() }
    }

    static func pieces(of buffers: [ByteBuffer]) -> [ByteBuffer] {
        var pieces: [ByteBuffer] = []
        for var rest in buffers {
            while let piece = rest.readSlice(length: pieceByteCount) { pieces.append(piece) }
            if rest.readableBytes > 0 { pieces.append(rest) }
        }
        return pieces
    }

    /// Sends the final frame and waits for the receipt.
    func finish(as shard: CID) async throws -> SignedReceipt {
        queue.push([ByteBuffer(bytes: ShardFraming.finalFrame(shard: shard))], isLast: true)
        let running = start()
        return try await withTaskCancellationHandler {
            try await running.value
        } onCancel: {
            cancel()
        }
    }

    func cancel() {
        queue.close()
        task.withLock { $0 }?.cancel()
    }

    @discardableResult
    private func start() -> Task<SignedReceipt, any Error> {
        task.withLock { task in
            if let task { return task }
            // The task must not retain this stream, whose deinitializer cancels it.
            let run = Run(
                queue: queue, admission: admission, quorum: quorum, interval: interval,
                request: request)
            let started = Task { try await run.perform() }
            task = started
            return started
        }
    }

    private struct Run: Sendable {
        let queue: PieceQueue
        let admission: StreamAdmission
        let quorum: StreamQuorum?
        let interval: Duration
        let request: Request

        func perform() async throws -> SignedReceipt {
            var receipt: SignedReceipt?
            defer {
                quorum?.end(queue, isStored: receipt != nil)
                queue.close()
            }
            let stored = try await send()
            receipt = stored
            return stored
        }

        private func send() async throws -> SignedReceipt {
            let status = queue.status
            if status.isClosed { throw CancellationError() }
            admission.survey.insert(queue)
            defer { admission.survey.remove(queue) }
            if status.isFinished { return try await request(queue) }
            guard admission.admit() else { throw Interruption.overBudget }
            defer { admission.endStream() }
            return try await sendWhileProgressing()
        }

        private func sendWhileProgressing() async throws -> SignedReceipt {
            try await withThrowingTaskGroup(of: SignedReceipt?.self) { group in
                group.addTask { try await request(queue) }
                group.addTask {
                    try await checkProgress()
                    return nil
                }
                defer {
                    group.cancelAll()
                    queue.close()
                }
                while let result = try await group.next() {
                    if let result { return result }
                }
                throw CancellationError()
            }
        }

        /// Returns after the final frame; from then on the connection's timeouts apply.
        private func checkProgress() async throws {
            var previous = admission.survey.snapshot
            var takenByteCount = 0
            var idleCount = 0
            while true {
                try await Task.sleep(for: interval)
                let (status, current) = (queue.status, admission.survey.snapshot)
                if status.isFinished { return }
                if StreamSurvey.isSlow(ObjectIdentifier(queue), from: previous, to: current),
                    quorum?.canGiveUp(queue) != false
                {
                    throw Interruption.slow
                }
                idleCount = status.takenByteCount > takenByteCount ? 0 : idleCount + 1
                // Without a spool, the writer ends an idle shard instead.
                if idleCount >= ShardStream.idleIntervalLimit, quorum == nil {
                    throw Interruption.idle
                }
                previous = current
                takenByteCount = status.takenByteCount
            }
        }
    }
}
