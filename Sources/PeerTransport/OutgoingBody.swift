import NIOCore

/// A failure to produce a request body, which is no fault of the peer.
struct OutgoingBodyError: Error {
    let cause: any Error
}

/// Wraps the errors of a request body, to distinguish them from those of the connection.
struct OutgoingBody<Base: AsyncSequence & Sendable>: AsyncSequence, Sendable
where Base.Element == ByteBuffer {
    let base: Base

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(base: base.makeAsyncIterator()) }

    struct AsyncIterator: AsyncIteratorProtocol {
        var base: Base.AsyncIterator

        mutating func next() async throws -> ByteBuffer? {
            do { return try await base.next() } catch { throw OutgoingBodyError(cause: error) }
        }
    }
}
