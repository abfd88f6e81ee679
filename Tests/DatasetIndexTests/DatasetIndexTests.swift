import DatasetIndex
import Multiformats
import Spill
import Testing

struct DatasetIndexTests {
    private func cid(_ text: String, _ codec: Codec = .raw) throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: codec, Array(text.utf8))
    }

    private func finish(_ builder: IndexBuilder) throws -> IndexReader {
        try builder.finish(root: cid("root"), shards: [cid("a", .dagCBOR), cid("b", .dagCBOR)])
    }

    private func extent(_ number: Int) -> BlockExtent {
        BlockExtent(shard: number % 2, offset: number << 33, byteCount: "\(number)".utf8.count)
    }

    /// Every seventh block is a node.
    private func index(count: Int) throws -> IndexReader {
        let builder = IndexBuilder(scratch: MemoryScratch(), memoryByteLimit: 16 << 10)
        for number in 0..<count {
            try Array("\(number)".utf8).withUnsafeBytes {
                try builder.add(
                    cid("\(number)"), at: extent(number), node: number % 7 == 0 ? $0 : nil)
            }
        }
        return try finish(builder)
    }

    private func content(of index: IndexReader) throws -> [UInt8] {
        try index.pages(0..<index.pageCount).flatMap { $0.bytes[IndexPage.prefixByteCount...] }
    }

    private func open(_ bytes: [UInt8], root: String = "root") throws -> IndexReader {
        let spool = try IndexSpool(scratch: MemoryScratch())
        try bytes.withUnsafeBytes { try spool.append($0) }
        return try spool.finish(root: cid(root))
    }

    @Test(arguments: [0, 1, 31, 32, 2000])
    func storedPagesYieldEveryBlockAndNoOther(count: Int) throws {
        let reader = try open(content(of: index(count: count)))
        for number in 0..<count {
            let entry = try #require(try reader.entry(for: cid("\(number)")))
            let node: [UInt8]? = number % 7 == 0 ? Array("\(number)".utf8) : nil
            #expect(entry.extent == extent(number))
            #expect(try reader.node(of: entry) == node)
        }
        #expect(try reader.entry(for: cid("absent")) == nil)
        #expect(try reader.shard(1) == cid("b", .dagCBOR))
        var keys: [Key32] = []
        try reader.forEachEntry { keys.append($0.key) }
        #expect(keys.count == count)
        #expect(keys == keys.sorted())
    }

    @Test func externalNodesFollowTheCopiedOnes() throws {
        let numbers = 0..<5000
        let announced = numbers.filter { !$0.isMultiple(of: 3) }
        let source = try IndexSpool(scratch: MemoryScratch())
        let external = ExternalNodes(source: source)
        for number in announced {
            try Array("\(number)".utf8).withUnsafeBytes(source.append)
            external.announce(try cid("\(number)"), byteCount: extent(number).byteCount)
        }
        let builder = IndexBuilder(scratch: MemoryScratch(), memoryByteLimit: 16 << 10)
        for number in numbers.reversed() {
            let key = try cid("\(number)").multihashKey32
            try Array("\(number)".utf8).withUnsafeBytes {
                let node = external.take(key, bytes: $0)
                try builder.add(key: key, codec: .raw, at: extent(number), node: node)
            }
        }
        let shards = try [cid("a", .dagCBOR), cid("b", .dagCBOR)]
        let built = try builder.finish(root: cid("root"), shards: shards, external: external)
        let reader = try open(content(of: built))
        for number in numbers {
            let entry = try #require(try reader.entry(for: cid("\(number)")))
            #expect(try reader.node(of: entry) == Array("\(number)".utf8))
        }
        let nodeByteCount = numbers.reduce(0) { $0 + extent($1).byteCount }
        #expect(reader.byteCount - reader.skeletonOffset == nodeByteCount)
    }

    @Test func duplicatesInOneLargeBucketAreAllFound() throws {
        let builder = IndexBuilder(scratch: MemoryScratch())
        for number in 0..<600 {
            try builder.add(
                key: Key32(0, 0, 0, UInt64(number / 3)), codec: .raw, at: extent(number))
        }
        let reader = try finish(builder)
        for number: UInt64 in 0...200 {
            let found = try reader.entries(for: Key32(0, 0, 0, number))
            #expect(found.count == (number < 200 ? 3 : 0))
        }
    }

    @Test func lookupPrefersTheRequestedCodec() throws {
        let builder = IndexBuilder(scratch: MemoryScratch())
        try builder.add(cid("x"), at: extent(1))
        try builder.add(cid("x", .dagPB), at: extent(2))
        let reader = try finish(builder)
        #expect(try reader.entry(for: cid("x"))?.extent == extent(1))
        #expect(try reader.entry(for: cid("x", .dagPB))?.extent == extent(2))
    }

    @Test func truncatedAndForeignIndexesAreRejected() throws {
        let bytes = try content(of: index(count: 5))
        #expect(throws: CorruptIndex.self) { try open(bytes, root: "other") }
        for length in bytes.indices {
            #expect(throws: CorruptIndex.self) { try open(Array(bytes[..<length])) }
        }
    }

    @Test func everyFlippedByteOfAPageIsDetected() throws {
        let page = try index(count: 3).pages(0..<1)[0]
        var section: [UInt8] = []
        CARWriter.appendSectionHead(page.cid, blockByteCount: page.bytes.count, to: &section)
        section += page.bytes
        func verify(_ bytes: [UInt8], as number: Int) throws -> CID {
            try bytes.withUnsafeBytes {
                try IndexPage.verify($0, number: number, with: BlockVerifier()).cid
            }
        }
        #expect(try verify(section, as: 0) == page.cid)
        #expect(throws: CorruptIndex.self) { try verify(section, as: 1) }
        for position in section.indices {
            var flipped = section
            flipped[position] ^= 1
            #expect(throws: CorruptIndex.self) { try verify(flipped, as: 0) }
        }
    }

    @Test func theSkeletonExcludesFileLeaves() throws {
        let node = try cid("node", .dagPB)
        func includes(_ data: [UInt8], links: [DagPBLink] = []) -> Bool {
            DagPBNode(links: links, data: data).encoded().withUnsafeBytes {
                Skeleton.includes(node, head: $0, byteCount: $0.count)
            }
        }
        #expect(!includes([8, 2, 0x12, 1, 65, 0x18, 1]))
        #expect(includes([8, 1]))
        #expect(includes([8, 4, 0x12, 1, 65]))
        #expect(includes([8, 2], links: [DagPBLink(cid: node, name: [], tsize: 1)]))
    }
}
