import NIOCore
import NIOHTTP1

/// Decodes HTTP/1 requests, and continues after one that offers to switch protocols.
///
/// NIO's decoder stops at the end of such a request, and keeps all later bytes for the other
/// protocol. No listener switches, so a new decoder takes over at that point.
final class RequestDecoder: ByteToMessageDecoder {
    typealias InboundOut = HTTPServerRequestPart

    /// A working decoder keeps at most one head. With more, the connection fails.
    private static let bufferByteLimit = 256 << 10

    private let offers = UpgradeOfferHandler()
    private var decoder = RequestDecoder.makeDecoder()

    /// The decoder, and the handler that must follow it.
    static func makeHandlers() -> [any ChannelHandler] {
        let decoder = RequestDecoder()
        return [ByteToMessageHandler(decoder, maximumBufferSize: bufferByteLimit), decoder.offers]
    }

    func decoderAdded(context: ChannelHandlerContext) { decoder.decoderAdded(context: context) }

    func decoderRemoved(context: ChannelHandlerContext) { decoder.decoderRemoved(context: context) }

    func decode(context: ChannelHandlerContext, buffer: inout ByteBuffer) throws -> DecodingState {
        let state = try decoder.decode(context: context, buffer: &buffer)
        guard exchange(&offers.hasOfferEnded, with: false), isStopped else { return state }
        decoder.decoderRemoved(context: context)
        decoder = Self.makeDecoder()
        decoder.decoderAdded(context: context)
        return .continue
    }

    func decodeLast(context: ChannelHandlerContext, buffer: inout ByteBuffer, seenEOF: Bool) throws
        -> DecodingState
    {
        try decoder.decodeLast(context: context, buffer: &buffer, seenEOF: seenEOF)
    }

    /// NIO has no API for this. The headers alone can mislead, because a trailing tab, which llhttp
    /// does not accept in an offer, has been trimmed from them.
    private var isStopped: Bool {
        Mirror(reflecting: decoder).descendant("stopParsing") as? Bool != false
    }

    private static func makeDecoder() -> HTTPRequestDecoder {
        var limits = NIOHTTPDecoderLimitConfiguration()
        limits.maxHeaderFieldSize = 64 << 10
        limits.maxHeaderListSize = 128 << 10
        limits.maxHeaderFieldCount = 256
        return HTTPRequestDecoder(limitConfiguration: limits)
    }
}

/// Recognizes the requests after which NIO's decoder stops.
private final class UpgradeOfferHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart

    private var isOffer = false
    var hasOfferEnded = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var part = unwrapInboundIn(data)
        switch part {
        case .head(var head):
            hasOfferEnded = false
            isOffer = head.method != .CONNECT && Self.offersUpgrade(head.headers)
            if head.method == .CONNECT {
                // The bytes that follow are meant for a tunnel, and must not be read as requests.
                head.headers.replaceOrAdd(name: "Connection", value: "close")
                part = .head(head)
            }
        case .body: break
        case .end: hasOfferEnded = isOffer
        }
        context.fireChannelRead(wrapInboundOut(part))
    }

    /// The rule of llhttp, which also accepts the obsolete `Proxy-Connection`.
    private static func offersUpgrade(_ headers: HTTPHeaders) -> Bool {
        guard headers["upgrade"].contains(where: { !$0.isEmpty }) else { return false }
        let options =
            headers[canonicalForm: "connection"] + headers[canonicalForm: "proxy-connection"]
        return options.contains { $0.lowercased() == "upgrade" }
    }
}
