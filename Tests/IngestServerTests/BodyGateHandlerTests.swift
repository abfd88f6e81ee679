import HTTPTypes
import NIOCore
import NIOEmbedded
import NIOHTTPTypes
import Testing

@testable import IngestServer

struct BodyGateHandlerTests {
    private final class ReadCounter: ChannelOutboundHandler {
        typealias OutboundIn = HTTPResponsePart

        private(set) var count = 0

        func read(context: ChannelHandlerContext) { count += 1 }
    }

    enum Release: CaseIterable {
        case acceptance, discard, response
    }

    @Test(arguments: Release.allCases)
    func aLongBodyIsNotReadUntilItsHandlerReleasesIt(release: Release) throws {
        let reads = ReadCounter()
        let channel = EmbeddedChannel(handlers: [reads, BodyGateHandler()])
        let request = HTTPRequest(method: .put, scheme: nil, authority: nil, path: "/a")
        let piece = HTTPRequestPart.body(ByteBuffer(repeating: 0, count: 10 << 10))
        for round in 0..<2 {
            for part in [.head(request), piece, piece] {
                try channel.writeInbound(part)
                channel.read()
            }
            #expect(reads.count == 3 * round + 2)
            switch release {
            case .acceptance: channel.triggerUserOutboundEvent(AcceptBody(), promise: nil)
            case .discard: channel.triggerUserOutboundEvent(DiscardBody(), promise: nil)
            case .response:
                try channel.writeOutbound(HTTPResponsePart.head(HTTPResponse(status: .forbidden)))
            }
            #expect(reads.count == 3 * round + 3)
            try channel.writeInbound(HTTPRequestPart.end(nil))
        }
    }
}
