import HTTPTypes
import Hummingbird
import NIOCore
import NIOSSL
import PosixIO

/// Writes the next piece of a body when the last one has reached the connection.
///
/// Only the event loop finds that a connection is full. Until it does, whoever writes is not stopped: while the
/// loop has much else to do, that would be whole files in memory.
private struct PacedWriter: ResponseBodyWriter {
    private var writer: any ResponseBodyWriter
    private let channel: any Channel
    private var arrival: Completion<Void>?
    /// Determined at the first large write.
    private var isEncrypted: Bool?

    init(_ writer: any ResponseBodyWriter, on channel: any Channel) {
        self.writer = writer
        self.channel = channel
    }

    mutating func write(_ buffer: ByteBuffer) async throws {
        try await send([buffer])
    }

    /// Sends the buffers in one gather write, unless TLS would have to buffer too much.
    mutating func write(contentsOf buffers: some Sequence<ByteBuffer>) async throws {
        let buffers = Array(buffers)
        guard buffers.byteCount > [ByteBuffer].encryptedWriteByteCount, try await usesTLS() else {
            return try await send(buffers)
        }
        for slices in buffers.writes() { try await send(slices) }
    }

    private mutating func send(_ buffers: [ByteBuffer]) async throws {
        try await arrival?.value()
        try await writer.write(contentsOf: buffers)
        let arrival = Completion<Void>()
        channel.eventLoop.execute { arrival.resolve(.success(())) }
        self.arrival = arrival
    }

    private mutating func usesTLS() async throws -> Bool {
        if let isEncrypted { return isEncrypted }
        let found = try await channel.eventLoop.submit { [channel] in
            // An HTTP/2 stream has the connection as its parent. A missing handler throws.
            [channel, channel.parent].contains {
                $0?.eventLoop.inEventLoop == true
                    && (try? $0?.pipeline.syncOperations.handler(type: NIOSSLHandler.self)) != nil
            }
        }.get()
        isEncrypted = found
        return found
    }

    consuming func finish(_ trailingHeaders: HTTPFields?) async throws {
        try await writer.finish(trailingHeaders)
    }
}

extension Response {
    /// The same answer, of which no more is read ahead than the connection takes.
    package func paced(on channel: any Channel) -> Response {
        var response = self
        response.body = ResponseBody(contentLength: body.contentLength) { [body] writer in
            try await body.write(PacedWriter(writer, on: channel))
        }
        return response
    }
}
