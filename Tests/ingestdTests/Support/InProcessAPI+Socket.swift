import Hummingbird
import Logging
import NIOCore
import Testing

extension InProcessAPI {
    /// Is called before each request is passed on, and returns whether its response is delivered.
    typealias Interceptor = @Sendable (Request) async throws -> Bool

    private struct SocketContext: RequestContext {
        var coreContext: CoreRequestContextStorage
        let channel: any Channel

        init(source: ApplicationRequestContextSource) {
            coreContext = CoreRequestContextStorage(source: source)
            channel = source.channel
        }
    }

    /// Serves the API on a loopback port, for the real client.
    ///
    /// - Parameter body: Gets the address.
    func serving<Value>(
        intercepting delivers: @escaping Interceptor, to body: (String) async throws -> Value
    )
        async throws -> Value
    {
        let responder = CallbackResponder<SocketContext> { request, context in
            let bytes = try await request.body.collect(upTo: .max)
            let isDelivered = try await delivers(request)
            let reply = try await send(
                request.method, request.uri.string, as: nil, headers: request.headers,
                bytes: Array(bytes.readableBytesView))
            if !isDelivered { try await context.channel.close() }
            return Response(
                status: .init(code: reply.status), headers: reply.headers,
                body: ResponseBody(byteBuffer: ByteBuffer(bytes: reply.body)))
        }
        let (ports, bound) = AsyncStream.makeStream(of: Int?.self)
        let application = Application(
            responder: responder,
            configuration: ApplicationConfiguration(address: .hostname("127.0.0.1", port: 0)),
            onServerRunning: { bound.yield($0.localAddress?.port) },
            logger: Logger(label: "http", factory: { _ in SwiftLogNoOpLogHandler() }))
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                defer { bound.finish() }
                try await application.run()
            }
            defer { group.cancelAll() }
            var iterator = ports.makeAsyncIterator()
            let port = await iterator.next() ?? nil
            return try await body("http://127.0.0.1:\(try #require(port))")
        }
    }
}
