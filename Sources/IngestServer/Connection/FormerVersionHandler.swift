import Glibc
import HTTPTypes
import NIOCore
import NIOHTTP1
import NIOSSL

/// Gets along with HTTP/1.0, which load balancers speak when they look whether a service lives: no `Host`, no chunks,
/// and a connection that ends with the answer.
///
/// The version is known only before the codec that makes `HTTPRequestPart`s, so this handler goes there.
final class FormerVersionHandler: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    private static let mark = "1.0 ingestd"

    /// Whether the request with these headers came as HTTP/1.0.
    static func hasMarked(_ headers: HTTPFields) -> Bool { headers[values: .via].last == mark }

    private var isFormer = false
    /// An answer has begun whose end is not written.
    private var isAnswering = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .head(var head) = unwrapInboundIn(data) else {
            return context.fireChannelRead(data)
        }
        isFormer = (head.version.major, head.version.minor) < (1, 1)
        let options = head.headers[canonicalForm: "connection"].map { $0.lowercased() }
        if isFormer || options.contains("close") {
            // The server looks for this word alone.
            head.headers.replaceOrAdd(name: "Connection", value: "close")
        }
        // Browsers speak no HTTP/1.0, so that this is nobody's page.
        if isFormer, !head.headers.contains(name: "Host") {
            head.headers.add(name: "Host", value: "localhost")
        }
        // nginx proxies with HTTP/1.0 by default and adds no header. Routes cannot see the version.
        if isFormer { head.headers.add(name: "Via", value: Self.mark) }
        context.fireChannelRead(wrapInboundOut(.head(head)))
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let part = unwrapOutboundIn(data)
        if isAnswering, case .end = part {
            // Not before it is sent, and before whoever waits for that closes the connection.
            let sent = context.eventLoop.makePromise(of: Void.self)
            sent.futureResult.assumeIsolated().whenSuccess { self.isAnswering = false }
            sent.futureResult.cascade(to: promise)
            return context.write(data, promise: sent)
        }
        guard isFormer, case .head(var head) = part else {
            return context.write(data, promise: promise)
        }
        // HTTP/1.0 has no interim responses; the client would take one for the final response.
        guard head.status.code >= 200 else {
            promise?.succeed()
            return
        }
        isAnswering = true
        head.version = .http1_0
        head.headers.remove(name: "Transfer-Encoding")
        head.headers.replaceOrAdd(name: "Connection", value: "close")
        context.write(wrapOutboundOut(.head(head)), promise: promise)
    }

    /// The end of a connection is the end of its answer here. One that is cut must not look whole, so it is reset,
    /// and TLS takes no leave.
    func close(
        context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?
    ) {
        guard isAnswering, mode != .input else {
            return context.close(mode: mode, promise: promise)
        }
        _ = (context.channel as? any SocketOptionProvider)?.setSoLinger(
            linger(l_onoff: 1, l_linger: 0))
        let operations = context.pipeline.syncOperations
        let last = (try? operations.context(handlerType: NIOSSLServerHandler.self)) ?? context
        last.close(promise: promise)
    }
}
