import Multiformats
import NIOCore
import Synchronization
import UploadService

@testable import IPFSServer

/// A trustless gateway in memory, whose responses a test can replace.
final class MockGateway: Gateway {
    struct Request: Hashable {
        let cid: CID
        let asArchive: Bool
    }

    enum Fault {
        case status(Int, retryAfter: Duration? = nil)
        /// The CAR ends after this many blocks.
        case truncate(Int)
        case stall
        /// The response waits until another block has been requested.
        case waitFor(CID)
    }

    let name = "mock"
    private let fault: @Sendable (Request) -> Fault?
    private let blocks = Mutex<[CID: (bytes: [UInt8], links: [CID])]>([:])
    private let received = Mutex<[Request]>([])
    private let stalledCount = Atomic(0)

    var isStalled: Bool { stalledCount.load(ordering: .acquiring) > 0 }

    init(fault: @escaping @Sendable (Request) -> Fault? = { _ in nil }) {
        self.fault = fault
    }

    var requests: [Request] { received.withLock { $0 } }

    static func cid(ofLeaf text: String) throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, Array(text.utf8))
    }

    func addLeaf(_ text: String) throws -> CID {
        let cid = try Self.cid(ofLeaf: text)
        blocks.withLock { $0[cid] = (Array(text.utf8), []) }
        return cid
    }

    func addNode(_ links: [CID]) throws -> CID {
        let named = links.map { DagPBLink(cid: $0, name: [], tsize: 0) }
        let bytes = DagPBNode(links: named, data: nil).encoded()
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagPB, bytes)
        blocks.withLock { $0[cid] = (bytes, links) }
        return cid
    }

    func get(_ cid: CID, asArchive: Bool) async throws -> GatewayResponse {
        let request = Request(cid: cid, asArchive: asArchive)
        received.withLock { $0.append(request) }
        var found = subtree(of: cid)
        switch fault(request) {
        case .status(let status, let delay): return Self.response(status, retryAfter: delay)
        case .truncate(let count): found = Array(found.prefix(count))
        case .stall:
            stalledCount.add(1, ordering: .releasing)
            defer { stalledCount.subtract(1, ordering: .releasing) }
            try await Task.sleep(for: .seconds(3600))
        case .waitFor(let other):
            while !requests.contains(where: { $0.cid == other }) {
                try await Task.sleep(for: .milliseconds(1))
            }
        case nil: break
        }
        guard let first = found.first else { return Self.response(404) }
        return Self.response(
            200, body: asArchive ? CARWriter.archive(roots: [cid], blocks: found) : first.1)
    }

    private func subtree(of cid: CID) -> [(CID, [UInt8])] {
        guard let block = blocks.withLock({ $0[cid] }) else { return [] }
        return [(cid, block.bytes)] + block.links.flatMap { subtree(of: $0) }
    }

    private static func response(_ status: Int, retryAfter: Duration? = nil, body: [UInt8] = [])
        -> GatewayResponse
    {
        let (pieces, writer) = AsyncStream.makeStream(of: ByteBuffer.self)
        writer.yield(ByteBuffer(bytes: body))
        writer.finish()
        return GatewayResponse(status: status, retryAfter: retryAfter, body: pieces) { $0 }
    }
}
