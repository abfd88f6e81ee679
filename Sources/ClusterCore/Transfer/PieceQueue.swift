import AsyncSupport
import NIOCore
import Synchronization

/// A bounded queue of buffers between one producer and one consumer.
///
/// It uses a lock because it is closed synchronously, from any task.
final class PieceQueue: AsyncSequence, Sendable {
    private typealias Signal = OneShot<Void, CancellationError>

    struct Status: Sendable {
        var queuedByteCount = 0
        var takenByteCount = 0
        /// In bytes, as of the last `waitForSpace`.
        var capacity = 0
        /// The last piece was pushed.
        var isFinished = false
        var isClosed = false
    }

    private struct State {
        var status = Status()
        var pieces = CircularBuffer<ByteBuffer>()
        var producer: Signal?
        var consumer: Signal?
    }

    struct AsyncIterator: AsyncIteratorProtocol {
        let queue: PieceQueue

        mutating func next() async throws -> ByteBuffer? { try await queue.pop() }
    }

    private let state = Mutex(State())

    var status: Status { state.withLock { $0.status } }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(queue: self) }

    /// Wakes the consumer once for all pieces. Does nothing once the queue is closed.
    func push(_ pieces: [ByteBuffer], isLast: Bool = false) {
        guard !pieces.isEmpty else { return }
        let consumer = state.withLock { state -> Signal? in
            guard !state.status.isClosed else { return nil }
            state.pieces.append(contentsOf: pieces)
            state.status.queuedByteCount += pieces.reduce(0) { $0 + $1.readableBytes }
            state.status.isFinished = isLast
            return state.consumer.take()
        }
        consumer?.resolve(.success(()))
    }

    /// If the queue is over its capacity, waits until half of it is free or it is closed.
    func waitForSpace(capacity: Int) async throws(CancellationError) {
        let signal = state.withLock { state -> Signal? in
            state.status.capacity = capacity
            state.producer = state.status.queuedByteCount > capacity ? Signal() : nil
            return state.producer
        }
        try await signal?.value(ifCancelled: CancellationError())
    }

    /// Discards the pieces, releases the producer and fails the consumer.
    func close() {
        let waiters = state.withLock { state -> [Signal?] in
            state.status.isClosed = true
            state.status.queuedByteCount = 0
            state.pieces.removeAll()
            return [state.producer.take(), state.consumer.take()]
        }
        for waiter in waiters { waiter?.resolve(.success(())) }
    }

    private func pop() async throws -> ByteBuffer? {
        let signal = state.withLock { state -> Signal? in
            let isReady = !state.pieces.isEmpty || state.status.isFinished || state.status.isClosed
            state.consumer = isReady ? nil : Signal()
            return state.consumer
        }
        try await signal?.value(ifCancelled: CancellationError())
        let (piece, producer) = try state.withLock { state -> (ByteBuffer?, Signal?) in
            guard !state.status.isClosed else { throw CancellationError() }
            guard let piece = state.pieces.popFirst() else { return (nil, nil) }
            state.status.queuedByteCount -= piece.readableBytes
            state.status.takenByteCount += piece.readableBytes
            guard state.status.queuedByteCount <= state.status.capacity / 2 else {
                return (piece, nil)
            }
            return (piece, state.producer.take())
        }
        producer?.resolve(.success(()))
        return piece
    }
}
