import NIOCore
import NIOEmbedded
import NIOHTTP1
import Testing

@testable import IngestServer

struct RequestDecoderTests {
    private let channel = EmbeddedChannel(handlers: RequestDecoder.makeHandlers())

    @Test(arguments: [
        "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c",
        "Upgrade: TLS/1.2\r\nConnection: keep-alive , UPGRADE ",
        "Connection: keep-alive\r\nConnection: upgrade\r\nUpgrade: websocket",
        "Proxy-Connection: upgrade\r\nUpgrade: h2c", "Connection: upgrade\t\r\nUpgrade: h2c",
        "Upgrade: h2c", "Connection: upgrade", "Connection: upgrade\r\nUpgrade:",
    ])
    func requestsAfterAnOfferAreDecodedAtAnySplit(offer: String) throws {
        let requests = [
            "GET /a HTTP/1.1\r\n\(offer)\r\n\r\n",
            "PUT /b HTTP/1.1\r\n\(offer)\r\nContent-Length: 3\r\n\r\none",
            "PUT /c HTTP/1.1\r\n\(offer)\r\nTransfer-Encoding: chunked\r\n\r\n3\r\ntwo\r\n0\r\n\r\n",
            "GET /d HTTP/1.1\r\n\r\n",
        ]
        let bytes = Array(requests.joined().utf8)
        for split in bytes.indices {
            try channel.writeInbound(ByteBuffer(bytes: bytes[..<split]))
            try channel.writeInbound(ByteBuffer(bytes: bytes[split...]))
            try #require(try decodedText() == "/a;/bone;/ctwo;/d;", "split at \(split)")
        }
    }

    @Test func theBytesOfATunnelAreNeitherDecodedNorKept() throws {
        try channel.writeInbound(
            ByteBuffer(string: "CONNECT host:1 HTTP/1.1\r\n\r\nGET /a HTTP/1.1\r\n\r\n"))
        #expect(try decodedText() == "host:1;")
        #expect(throws: ByteToMessageDecoderError.PayloadTooLargeError.self) {
            try channel.writeInbound(ByteBuffer(repeating: 0, count: 1 << 20))
        }
    }

    private func decodedText() throws -> String {
        var text = ""
        while let part = try channel.readInbound(as: HTTPServerRequestPart.self) {
            switch part {
            case .head(let head): text += head.uri
            case .body(let bytes): text += String(buffer: bytes)
            case .end: text += ";"
            }
        }
        return text
    }
}
