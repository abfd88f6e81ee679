import Importer
import IngestClient
import Multiformats

/// Verifies randomly chosen leaves of a DAG and the nodes above them.
///
/// It descends from the root, because shards also hold blocks that the root does not need.
struct TreeSample {
    let root: CID
    let client: ServiceClient

    /// Every stored byte is equally likely to be in one of the chosen leaves.
    func verify(count: Int, into report: inout VerifyReport) async throws {
        var pending = [(cid: root, count: count)]
        while let (cid, count) = pending.popLast() {
            try Task.checkCancellation()
            let block: [UInt8]
            do {
                block = try await client.loadVerifiedBlock(cid, in: root)
            } catch {
                try report.record(error, for: cid)
                continue
            }
            let links = try block.withUnsafeBytes { try Self.links(of: cid, $0) }
            if links.isEmpty {
                report.blocks += count
                report.bytes += count * block.count
            }
            pending += Self.distribute(count, over: links)
        }
    }

    private static func links(of cid: CID, _ block: UnsafeRawBufferPointer) throws
        -> [(cid: CID, weight: Double)]
    {
        // Links of other formats than UnixFS have no sizes.
        guard let node = try? UnixFSNode(cid: cid, block: block) else {
            return try DAGLinks.links(of: cid, block).map { ($0, 1) }
        }
        return node.links.map { ($0.cid, Double(max(1, $0.tsize))) }
    }

    private static func distribute(_ count: Int, over links: [(cid: CID, weight: Double)])
        -> [(cid: CID, count: Int)]
    {
        guard !links.isEmpty else { return [] }
        let total = links.reduce(0) { $0 + $1.weight }
        var places = (0..<count).map { _ in Double.random(in: 0..<total) }.sorted()[...]
        var end = 0.0
        return links.compactMap { link in
            end += link.weight
            let chosen = places.prefix { $0 < end }.count
            places = places.dropFirst(chosen)
            return chosen == 0 ? nil : (link.cid, chosen)
        }
    }
}
