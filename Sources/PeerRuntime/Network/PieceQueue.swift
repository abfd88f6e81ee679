import AsyncSupport
import NIOCore
import Synchronization

/// A bounded queue of buffers between one producer and one consumer, which is a task or a connection.
///
/// A queue with a `confirmationByteCount` keeps each piece until its receiver confirms it, so that
/// another connection can send it again. Its status counts such pieces as queued.
///
/// It uses a lock because it is closed synchronously, from any task.
package final class PieceQueue: AsyncSequence, Sendable {
    private typealias Signal = OneShot<Void, CancellationError>

    package struct Status: Sendable {
        package var queuedByteCount = 0
        package var takenByteCount = 0
        package var confirmationCount = 0
        /// In bytes, as of the last `waitForSpace`.
        package var capacity = 0
        /// The last piece was pushed.
        package var isFinished = false
        package var isClosed = false
    }

    package struct Batch {
        package var pieces: [ByteBuffer] = []
        package var isLast = false

        /// The end of a body, without bytes.
        package static var last: Batch { Batch(isLast: true) }
    }

    private struct State {
        var status = Status()
        var pieces = CircularBuffer<ByteBuffer>()
        var unconfirmed = CircularBuffer<ByteBuffer>()
        var failure: (any Error)?
        var producer: Signal?
        var consumer: (@Sendable () -> Void)?

        /// - Returns: The producer, if it can continue.
        mutating func release(_ byteCount: Int) -> Signal? {
            status.queuedByteCount -= byteCount
            status.takenByteCount += byteCount
            return status.queuedByteCount <= status.capacity / 2 ? producer.take() : nil
        }
    }

    package struct AsyncIterator: AsyncIteratorProtocol {
        let queue: PieceQueue

        package mutating func next() async throws -> ByteBuffer? {
            while true {
                let signal = Signal()
                let batch = try queue.take(byteCount: 1) { signal.resolve(.success(())) }
                if let batch { return batch.pieces.first }
                try await signal.value(ifCancelled: CancellationError())
            }
        }
    }

    /// The capacity for a producer that reads its pieces one at a time.
    package static let readAheadByteCount = 512 << 10

    /// The receiver confirms its offset whenever it has this many unconfirmed bytes.
    package let confirmationByteCount: Int?
    private let state = Mutex(State())

    package init(confirmationByteCount: Int? = nil) {
        self.confirmationByteCount = confirmationByteCount
    }

    /// A finished queue.
    package convenience init(_ pieces: [ByteBuffer]) {
        self.init()
        push(pieces, isLast: true)
    }

    package var status: Status { state.withLock { $0.status } }

    // MARK: Producer

    /// Wakes the consumer once for all pieces. Does nothing once the queue is closed.
    package func push(_ pieces: [ByteBuffer], isLast: Bool = false) {
        guard !pieces.isEmpty || isLast else { return }
        let wake = state.withLock { state -> (@Sendable () -> Void)? in
            guard !state.status.isClosed else { return nil }
            for piece in pieces where piece.readableBytes > 0 {
                state.pieces.append(piece)
                state.status.queuedByteCount += piece.readableBytes
            }
            state.status.isFinished = isLast
            return state.consumer.take()
        }
        wake?()
    }

    /// Makes the consumer throw after the pieces that are queued.
    package func fail(_ error: any Error) {
        let wake = state.withLock { state in
            state.failure = error
            return state.consumer.take()
        }
        wake?()
    }

    /// If the queue is over its capacity, waits until half of it is free or it is closed.
    package func waitForSpace(capacity: Int = readAheadByteCount) async throws(CancellationError) {
        let signal = state.withLock { state -> Signal? in
            // The last bytes stay unconfirmed until more follow.
            state.status.capacity = Swift.max(capacity, 2 * (confirmationByteCount ?? 0))
            state.producer = state.status.queuedByteCount > state.status.capacity ? Signal() : nil
            return state.producer
        }
        try await signal?.value(ifCancelled: CancellationError())
    }

    /// Calls `consume` with a queue that delivers `body`. A child task fills it, unless `body` is one.
    package static func delivering<Body: AsyncSequence & Sendable, Value: Sendable>(
        _ body: Body, to consume: (PieceQueue) async throws -> Value
    ) async throws -> Value where Body.Element == ByteBuffer {
        if let queue = body as? PieceQueue { return try await consume(queue) }
        let queue = PieceQueue()
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await queue.copy(from: body) }
            defer {
                group.cancelAll()
                queue.close()
            }
            return try await consume(queue)
        }
    }

    private func copy<Body: AsyncSequence>(from body: Body) async where Body.Element == ByteBuffer {
        do {
            for try await piece in body {
                push([piece])
                try await waitForSpace()
                if status.isClosed { return }
            }
            push([], isLast: true)
        } catch {
            fail(error)
        }
    }

    // MARK: Consumer

    package func makeAsyncIterator() -> AsyncIterator { AsyncIterator(queue: self) }

    /// Takes whole pieces until they amount to `byteCount`, or none is left.
    ///
    /// - Parameter wake: Called once, on any thread, when a queue that returned `nil` has changed.
    /// - Throws: The producer's error, or `CancellationError` if the queue is closed.
    package func take(byteCount: Int, orCall wake: @escaping @Sendable () -> Void) throws -> Batch?
    {
        let (batch, producer) = try state.withLock { state -> (Batch?, Signal?) in
            guard !state.status.isClosed else { throw CancellationError() }
            guard !state.pieces.isEmpty || state.status.isFinished else {
                if let failure = state.failure { throw failure }
                state.consumer = wake
                return (nil, nil)
            }
            var batch = Batch()
            var takenByteCount = 0
            while takenByteCount < byteCount, let piece = state.pieces.popFirst() {
                batch.pieces.append(piece)
                takenByteCount += piece.readableBytes
            }
            batch.isLast = state.status.isFinished && state.pieces.isEmpty
            guard confirmationByteCount != nil else {
                return (batch, state.release(takenByteCount))
            }
            state.unconfirmed.append(contentsOf: batch.pieces)
            return (batch, nil)
        }
        producer?.resolve(.success(()))
        return batch
    }

    /// Releases the taken bytes before an offset, which the receiver has.
    package func confirm(upTo offset: Int) {
        let producer = state.withLock { state -> Signal? in
            var byteCount = 0
            while state.status.takenByteCount + byteCount < offset,
                var piece = state.unconfirmed.popFirst()
            {
                let wanted = offset - state.status.takenByteCount - byteCount
                let count = Swift.min(piece.readableBytes, wanted)
                byteCount += count
                piece.moveReaderIndex(forwardBy: count)
                if piece.readableBytes > 0 { state.unconfirmed.prepend(piece) }
            }
            state.status.confirmationCount += 1
            return state.release(byteCount)
        }
        producer?.resolve(.success(()))
    }

    /// Delivers the unconfirmed pieces again. The previous consumer must have ended.
    ///
    /// - Returns: The offset of the next piece.
    package func rewind() -> Int {
        state.withLock { state in
            while let piece = state.unconfirmed.popLast() { state.pieces.prepend(piece) }
            return state.status.takenByteCount
        }
    }

    /// Discards the pieces, releases the producer and fails the consumer.
    package func close() {
        let (producer, wake) = state.withLock { state in
            state.status.isClosed = true
            state.status.queuedByteCount = 0
            state.pieces.removeAll()
            state.unconfirmed.removeAll()
            return (state.producer.take(), state.consumer.take())
        }
        producer?.resolve(.success(()))
        wake?()
    }
}
