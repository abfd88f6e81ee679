import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import ShardReading
import Telemetry

/// `POST /blocks`: many blocks in one request, under the access rules of a single one (RFC 0062).
struct BlockListRoute: Sendable {
    /// The response ends with the blocks that were read by then, long before a client's timeout.
    private static let readDuration = Duration.seconds(10)

    let reader: BlockReader
    let metrics: DaemonMetrics

    var routes: [Route] {
        [
            Route(
                .post, BlockList.path, scopes: [.read], availability: .withStaleState,
                traits: .filtersByToken
            ) {
                try await respond(to: $0)
            }
        ]
    }

    private func respond(to call: APICall) async throws -> Response {
        let roots = try Self.roots(in: call.query())
        let items = try await call.withBody { try Self.items(in: $0) }
        let read = try await ListRead(reader.confined(to: call.token), roots: roots)
        let body = try await Self.parts(of: items, from: read)
        metrics.sent(body.count)
        return Response(
            status: .ok,
            headers: [.contentType: "application/octet-stream", .cacheControl: "no-store"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
    }

    /// The result is about as long as the largest block, so a stalled client holds no more memory
    /// than with a request for that.
    private static func parts(of items: [BlockList.Item], from read: ListRead) async throws
        -> [UInt8]
    {
        let deadline = ContinuousClock.now + readDuration
        var body: [UInt8] = []
        var byteCount = 0
        try await read.forEach(items.map(\.cid)) {
            items[$0].leafExtent == .nothing
        } visit: { number, outcome in
            let part: BlockList.Part? =
                switch outcome {
                case .block(let bytes): bytes.withUnsafeReadableBytes { items[number].part(of: $0) }
                case .skippedLeaf: .leaf(prefix: [])
                case .unreadable: nil
                }
            byteCount += part?.bytes.count ?? 0
            guard number == 0 || byteCount <= BlockList.responseByteLimit else { return false }
            BlockList.append(part, toResponse: &body)
            return ContinuousClock.now < deadline
        }
        return body
    }

    private static func roots(in query: [QueryItem]) throws -> [CID] {
        for item in query { try item.require(oneOf: ["root"]) }
        guard query.count <= BlockList.rootLimit else {
            throw Problem(
                .badParameter,
                "root is given \(query.count) times; give at most \(BlockList.rootLimit) roots")
        }
        return try query.map { try CID($0.value ?? "") }
    }

    private static func items(in body: [UInt8]) throws -> [BlockList.Item] {
        do {
            return try body.withUnsafeBytes { try BlockList.decodeRequest($0) }
        } catch {
            throw Problem(
                .badParameter,
                "the body is not a list of at most \(BlockList.itemLimit) blocks; send the byte 0, "
                    + "1 or 2 and a binary CID for each")
        }
    }
}
