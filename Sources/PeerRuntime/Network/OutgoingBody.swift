import NIOCore

/// A failure to produce a request body, which is no fault of the receiver.
package struct OutgoingBodyError: Error {
    package let cause: any Error

    package init(cause: any Error) { self.cause = cause }
}

/// Wraps the errors of a request body, to distinguish them from those of the receiver.
package struct OutgoingBody<Base: AsyncSequence & Sendable>: AsyncSequence, Sendable
where Base.Element == ByteBuffer {
    private let base: Base

    package init(base: Base) { self.base = base }

    package func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(base: base.makeAsyncIterator())
    }

    package struct AsyncIterator: AsyncIteratorProtocol {
        var base: Base.AsyncIterator

        package mutating func next() async throws -> ByteBuffer? {
            do { return try await base.next() } catch { throw OutgoingBodyError(cause: error) }
        }
    }
}
