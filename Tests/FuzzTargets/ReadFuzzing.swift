import DatasetIndex
import Importer
import IngestAPI
import Multiformats
import NIOCore
import ShardReading
import Spill

/// The parsers of the read path. Each may reject its input, but must not trap.
enum ReadFuzzing {
    static func index(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes { bytes in
            _ = try? IndexPage.verify(bytes, number: 0, with: BlockVerifier())
            guard bytes.count >= 64, let spool = try? IndexSpool(scratch: MemoryScratch()) else {
                return
            }
            let root = CID(
                version: .v1, codec: .dagPB, hashFunction: .sha2_256,
                digest: UnsafeRawBufferPointer(rebasing: bytes[32..<64]))
            _ = Skeleton.includes(root, head: bytes, byteCount: bytes.count)
            try? spool.append(bytes)
            guard let index = try? spool.finish(root: root) else { return }
            try? index.forEachEntry { entry in
                let (found, node) = (try index.entries(for: entry.key), try index.node(of: entry))
                precondition(found.allSatisfy { $0.key == entry.key })
                precondition(node?.count == (entry.hasNode ? entry.extent.byteCount : nil))
                _ = try index.shard(entry.extent.shard)
            }
        }
    }

    static func peerRead(_ bytes: [UInt8]) {
        _ = try? SearchResponse(decoding: ByteBuffer(bytes: bytes))
        guard let request = try? PeerReadRequest(decoding: ByteBuffer(bytes: bytes)) else { return }
        precondition((try? PeerReadRequest(decoding: request.encoded)) == request)
    }

    /// A line that serves as header, query and path, then a dag-cbor block.
    static func gateway(_ bytes: [UInt8]) {
        let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
        let text = String(decoding: line, as: UTF8.self)
        precondition(AcceptedType.ranked(text).allSatisfy { $0.weight > 0 && $0.weight <= 1 })
        if let parameters = try? KuboReadParameters(QueryString.parse(text)) {
            _ = try? parameters.text(of: parameters.paths[0].root)
            precondition((try? parameters.number("offset")) ?? 0 >= 0)
        }
        let block = Array(bytes.dropFirst(line.count + 1))
        guard let root = try? BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, block)
        else { return }
        let path = line.split(separator: UInt8(ascii: "/")).map { Array($0) }
        var resolver = PathResolver(root: root, path: path)
        try? block.withUnsafeBytes { try resolver.supply($0, for: root) }
        guard case .resolved(let resolution)? = try? resolver.next() else { return }
        precondition(
            resolution.roots.count == path.count + 1 && resolution.roots.last == resolution.terminal
        )
    }
}
