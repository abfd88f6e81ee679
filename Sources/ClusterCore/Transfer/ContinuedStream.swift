import AsyncSupport
import NIOCore
import PeerRuntime
import ShardStorage
import Synchronization

/// One request of a stream that can continue on another connection.
package protocol StreamRequest: Sendable {
    /// Returns a function that yields the pieces of the body. It throws if the body is truncated.
    func makeReader() -> () async throws -> ByteBuffer?
    /// Tells the sender that it need not keep the bytes before an offset in the stream.
    func confirm(offset: Int)
    /// Closes the connection, and makes the reader throw.
    func close()
}

/// Joins the requests of one attempt into the body that the intake reads (RFC 0019).
///
/// The handler of the first request runs the intake, also after its connection has broken. The
/// handlers of later requests only wait for the outcome.
final class ContinuedStream: AsyncSequence, Sendable {
    typealias Outcome = Result<SignedReceipt, any Error>

    struct Part: Sendable {
        let request: any StreamRequest
        let continuation: ShardTransfer.Continuation
        /// Resolved only once the intake no longer reads the request.
        let response = OneShot<SignedReceipt, any Error>()
    }

    private struct State {
        var current: Part?
        var next: Part?
        var end: (outcome: Outcome, time: ContinuousClock.Instant)?
    }

    private let transfer: ShardTransfer
    private let timeout: Duration
    private let checkIsWanted: @Sendable () async throws -> Void
    /// A lock, because requests arrive on any event loop.
    private let state = Mutex(State())

    /// - Parameters:
    ///   - timeout: The longest wait for the next request.
    ///   - checkIsWanted: Ends that wait by throwing.
    init(
        _ transfer: ShardTransfer, timeout: Duration,
        checkIsWanted: @escaping @Sendable () async throws -> Void
    ) {
        self.transfer = transfer
        self.timeout = timeout
        self.checkIsWanted = checkIsWanted
    }

    /// Whether no further request can be expected. A sender may have lost the receipt.
    func isExpired(at now: ContinuousClock.Instant) -> Bool {
        state.withLock { $0.end.map { now > $0.time + timeout } ?? false }
    }

    /// Takes a request in place of the earlier ones, whose sender has given them up.
    func append(_ part: Part) {
        let (outcome, current, skipped) = state.withLock { state -> (Outcome?, Part?, Part?) in
            if let end = state.end { return (end.outcome, nil, nil) }
            return (nil, state.current, exchange(&state.next, with: part))
        }
        if let outcome { part.response.resolve(outcome) }
        skipped?.response.resolve(.failure(interruption))
        current?.request.close()
    }

    /// Responds to the remaining and all later requests.
    func finish(with outcome: Outcome) {
        let parts = state.withLock { state in
            state.end = (outcome, .now)
            return [state.current.take(), state.next.take()]
        }
        for part in parts { part?.response.resolve(outcome) }
    }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(stream: self) }

    private var interruption: ShardIntakeError {
        .notContinued(transfer.upload, number: transfer.number)
    }

    private func dropCurrentPart() {
        guard let part = state.withLock({ $0.current.take() }) else { return }
        part.request.close()
        part.response.resolve(.failure(interruption))
    }

    private func awaitNextPart() async throws -> Part {
        let deadline = ContinuousClock.now + timeout
        return try await Backoff(first: .milliseconds(5), limit: .milliseconds(100)).poll {
            let part = state.withLock { state in
                state.current = state.next.take()
                return state.current
            }
            if let part { return part }
            guard ContinuousClock.now < deadline else { throw interruption }
            try await checkIsWanted()
            return nil
        }
    }

    struct AsyncIterator: AsyncIteratorProtocol {
        private let stream: ContinuedStream
        private var reader: PartReader?
        /// The bytes that it has returned.
        private var byteCount = 0

        fileprivate init(stream: ContinuedStream) { self.stream = stream }

        mutating func next() async throws -> ByteBuffer? {
            while true {
                if reader == nil { try await beginPart() }
                do {
                    let piece = try await reader?.next(from: byteCount)
                    byteCount += piece?.readableBytes ?? 0
                    return piece
                } catch {
                    // The sender learns of it from the connection, and continues on another.
                    reader = nil
                    try Task.checkCancellation()
                    stream.dropCurrentPart()
                }
            }
        }

        private mutating func beginPart() async throws {
            let part = try await stream.awaitNextPart()
            guard part.continuation.offset <= byteCount else {
                let transfer = stream.transfer
                throw ShardIntakeError.noPartialFile(transfer.upload, number: transfer.number)
            }
            reader = PartReader(part)
        }
    }

    private struct PartReader {
        private let part: Part
        private let read: () async throws -> ByteBuffer?
        /// These two are positions in the stream.
        private var position: Int
        private var confirmed: Int

        init(_ part: Part) {
            self.part = part
            read = part.request.makeReader()
            position = part.continuation.offset
            confirmed = position
            part.request.confirm(offset: position)
        }

        /// Skips the bytes before `start`, which an earlier request has delivered.
        mutating func next(from start: Int) async throws -> ByteBuffer? {
            while true {
                if position - confirmed >= part.continuation.confirmationByteCount {
                    part.request.confirm(offset: position)
                    confirmed = position
                }
                guard var piece = try await read() else { return nil }
                let repeatedByteCount = Swift.min(piece.readableBytes, start - position)
                position += piece.readableBytes
                piece.moveReaderIndex(forwardBy: repeatedByteCount)
                if piece.readableBytes > 0 { return piece }
            }
        }
    }
}

/// The continued streams of one holder.
final class ContinuedStreams: Sendable {
    private struct Key: Hashable {
        let place: ReceivedShards.Place
        let attempt: UInt64
    }

    private let streams = Mutex<[Key: ContinuedStream]>([:])

    /// Adds a request to its stream, and returns the response.
    ///
    /// - Parameter store: Runs once for each stream, during its first request.
    func take(
        _ part: ContinuedStream.Part, of transfer: ShardTransfer,
        makeStream: () -> ContinuedStream,
        store: (ContinuedStream) async throws -> SignedReceipt
    ) async throws -> SignedReceipt {
        let key = Key(
            place: ReceivedShards.Place(upload: transfer.upload, number: transfer.number),
            attempt: transfer.attempt)
        let new = part.continuation.offset == 0 ? makeStream() : nil
        let stream = streams.withLock { streams in
            let now = ContinuousClock.now
            for (key, old) in streams where old.isExpired(at: now) { streams[key] = nil }
            streams[key] = streams[key] ?? new
            return streams[key]
        }
        guard let stream else {
            throw ShardIntakeError.noPartialFile(transfer.upload, number: transfer.number)
        }
        stream.append(part)
        if stream === new {
            do {
                stream.finish(with: .success(try await store(stream)))
            } catch {
                streams.withLock { $0[key] = nil }
                stream.finish(with: .failure(error))
            }
        }
        return try await part.response.value()
    }
}
