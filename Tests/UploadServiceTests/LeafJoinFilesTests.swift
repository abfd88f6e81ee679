import Multiformats
import Spill
import Testing

@testable import ShardReading
@testable import UploadService

/// The two sorted files that the end of a continued upload merges.
struct LeafJoinFilesTests {
    private func cid(_ number: Int, _ version: CID.Version = .v1, _ codec: Codec = .raw) throws
        -> CID
    {
        try BlockHasher(.sha2_256).cid(version: version, codec: codec, Array("\(number)".utf8))
    }

    private func add(_ targets: [(CID, UInt64)], of parent: CID, to links: ReceivedLinks) throws {
        let node = DagPBNode(
            links: targets.map { DagPBLink(cid: $0, name: [], tsize: $1) }, data: nil)
        try node.encoded().withUnsafeBytes {
            try links.add(targets.map(\.0), of: parent, bytes: $0)
        }
    }

    private func take(_ links: ReceivedLinks) throws -> [ReceivedLinks.Link] {
        let cursor = try links.takeSorted()
        var all: [ReceivedLinks.Link] = []
        while let link = try cursor.next() { all.append(link) }
        return all
    }

    @Test func theLargestSizeOfATargetComesFirst() throws {
        let links = ReceivedLinks(scratch: MemoryScratch())
        let (old, new, raw) = try (cid(1, .v0, .dagPB), cid(1, .v1, .dagPB), cid(1))
        try add([(old, 10), (raw, 7), (new, 300)], of: cid(2, .v0, .dagPB), to: links)
        try add([(old, .max), (new, 0)], of: cid(3, .v0, .dagPB), to: links)
        let sorted = try take(links)
        #expect(sorted.map(\.target) == [raw, old, new, old, new])
        #expect(sorted.map(\.byteCount) == [7, nil, 300, 10, 0])
        #expect(!sorted[0].hasSameTarget(as: sorted[1]) && sorted[1].hasSameTarget(as: sorted[2]))
    }

    @Test func keptLinksReturnToTheirParents() throws {
        let links = ReceivedLinks(scratch: MemoryScratch())
        let parents = try (0..<3).map { try cid(-1 - $0, .v1, .dagPB) }
        let short = [UInt8](repeating: 7, count: 20).withUnsafeBytes {
            CID(version: .v1, codec: .dagCBOR, hashFunction: .sha2_256, digest: $0)
        }
        let inner = try cid(9)
        let inline = DagPBNode(links: [DagPBLink(cid: inner, name: [], tsize: 1)], data: nil)
            .encoded().withUnsafeBytes { CID.identity(codec: .dagPB, data: $0) }
        try add([(cid(0), 1), (short, 1)], of: parents[0], to: links)
        try add([(cid(0), 1)], of: parents[1], to: links)
        try add([(inline, 1), (short, 1)], of: parents[2], to: links)

        let sorted = try take(links)
        #expect(sorted.map(\.key) == sorted.map(\.key).sorted())
        #expect(sorted.contains { $0.target == inner })
        for link in sorted where link.target == short { try links.add(link) }
        for link in try take(links) { try links.keep(link) }
        var kept: [CID: Set<CID>] = [:]
        try links.forEachParent { kept[$0] = Set($1) }
        #expect(kept == [parents[0]: [short], parents[2]: [inline, short]])
    }

    @Test func aCursorFindsWhatLookupsFind() throws {
        let sections = try InheritedSections(scratch: MemoryScratch())
        let shards = [0..<300, 0..<0, 200..<500]
        for numbers in shards {
            sections.beginShard()
            try sections.add(
                numbers.map {
                    ListedSection(
                        key: try cid($0).multihashKey32, end: 100 * $0 + 50, byteCount: 50,
                        envelopeByteCount: $0.isMultiple(of: 2) ? 20 : nil, blockByteCount: nil)
                })
        }
        try sections.sort()
        var cursor = try sections.makeCursor()
        let keys = try stride(from: 0, to: 600, by: 3).map { (try cid($0).multihashKey32, $0) }
        for (key, number) in keys.sorted(by: <) {
            let found = try cursor.sections(with: key)
            #expect(found.map(\.shard) == shards.indices.filter { shards[$0].contains(number) })
            #expect(found.allSatisfy { $0.end == 100 * number + 50 })
            #expect(found.allSatisfy { $0.byteCount == (number.isMultiple(of: 2) ? 0 : 50) })
            #expect(try cursor.sections(with: key).map(\.number) == found.map(\.number))
            #expect(try sections.sections(with: key).map(\.number) == found.map(\.number))
        }
    }
}
