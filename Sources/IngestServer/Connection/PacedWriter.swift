import HTTPTypes
import Hummingbird
import NIOCore
import PosixIO

/// Writes the next piece of a body when the last one has reached the connection.
///
/// Only the event loop finds that a connection is full. Until it does, whoever writes is not stopped: while the
/// loop has much else to do, that would be whole files in memory.
private struct PacedWriter: ResponseBodyWriter {
    private var writer: any ResponseBodyWriter
    private let eventLoop: any EventLoop
    private var arrival: Completion<Void>?

    init(_ writer: any ResponseBodyWriter, on eventLoop: any EventLoop) {
        self.writer = writer
        self.eventLoop = eventLoop
    }

    mutating func write(_ buffer: ByteBuffer) async throws {
        try await arrival?.value()
        try await writer.write(buffer)
        let arrival = Completion<Void>()
        eventLoop.execute { arrival.resolve(.success(())) }
        self.arrival = arrival
    }

    consuming func finish(_ trailingHeaders: HTTPFields?) async throws {
        try await writer.finish(trailingHeaders)
    }
}

extension Response {
    /// The same answer, of which no more is read ahead than the connection takes.
    func paced(on eventLoop: any EventLoop) -> Response {
        var response = self
        response.body = ResponseBody(contentLength: body.contentLength) { [body] writer in
            try await body.write(PacedWriter(writer, on: eventLoop))
        }
        return response
    }
}
