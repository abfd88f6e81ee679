import DatasetIndex
import Multiformats
import Spill
import Testing

/// Cuts indexes into small files, so that a boundary falls into each of their sections.
struct AssembledIndexTests {
    private struct Content: PositionedReader {
        let bytes: ArraySlice<UInt8>

        func read(at offset: UInt64, into space: UnsafeMutableRawBufferPointer) {
            space.copyBytes(from: bytes.dropFirst(Int(offset)).prefix(space.count))
        }
    }

    private func cid(_ bytes: some Sequence<UInt8>, _ codec: Codec = .raw) throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: codec, Array(bytes))
    }

    /// The index of a tree with 50 leaves below each node. Equal counts give equal lengths.
    private func index(_ name: String, leafCount: Int) throws -> [UInt8] {
        let builder = IndexBuilder(scratch: MemoryScratch())
        for first in stride(from: 0, to: leafCount, by: 50) {
            let leaves = try (first..<first + 50).map { try cid("\(name) \($0)".utf8) }
            for leaf in leaves {
                try builder.add(leaf, at: BlockExtent(shard: 0, offset: first, byteCount: 1))
            }
            let links = leaves.map { DagPBLink(cid: $0, name: [], tsize: 1) }
            let node = DagPBNode(links: links, data: [0x08, 0x02]).encoded()
            let extent = BlockExtent(shard: 0, offset: first, byteCount: node.count)
            try node.withUnsafeBytes { try builder.add(cid(node, .dagPB), at: extent, node: $0) }
        }
        let index = try builder.finish(root: cid(name.utf8), shards: [cid(name.utf8, .dagCBOR)])
        return try index.pages(0..<index.pageCount).flatMap {
            $0.bytes[IndexPage.prefixByteCount...]
        }
    }

    private func parts(of index: [UInt8], byteCount: Int) throws -> [IndexPart] {
        try stride(from: 0, to: index.count, by: byteCount).map { offset in
            let bytes = index[offset...].prefix(byteCount)
            let part = try IndexPart(
                file: cid(bytes), fileByteCount: bytes.count + 1, offset: offset,
                byteCount: bytes.count, content: Content(bytes: bytes))
            return try IndexPart(decoding: part.encoded)
        }
    }

    private func files(_ found: [IndexPart]) -> Set<[CID]> {
        Set(AssembledIndex.all(from: found).map { $0.parts.map(\.file) })
    }

    /// With 10,000 leaves, the fan-out table covers the bytes from 652,900 to 657,004.
    @Test(arguments: [131_072, 218_000, 400_000, 1 << 22])
    func indexesOfEqualLengthGetTheirOwnFiles(byteCount: Int) throws {
        let indexes = try ["a", "b", "c"].map {
            try parts(of: index($0, leafCount: 10_000), byteCount: byteCount)
        }
        let replicas = (indexes + indexes).joined().reversed()
        #expect(files(Array(replicas)) == Set(indexes.map { $0.map(\.file) }))
    }

    @Test func theFirstFileNamesTheRootAndTheShards() throws {
        let found = AssembledIndex.all(
            from: try parts(of: index("a", leafCount: 500), byteCount: 16_384))
        #expect(found.map(\.root) == [try cid("a".utf8).multihashKey32])
        #expect(found.map(\.shards) == [[try cid("a".utf8, .dagCBOR)]])
    }

    @Test func anIndexThatLacksAFileTakesNoneOfAnotherLength() throws {
        let own = try parts(of: index("a", leafCount: 2000), byteCount: 32_768)
        let other = try parts(of: index("b", leafCount: 2050), byteCount: 32_768)
        #expect(files(own.dropLast() + other) == [other.map(\.file)])
    }

    @Test func entriesThatDoNotContinueTheKeysAreRefused() throws {
        var own = try parts(of: index("a", leafCount: 2000), byteCount: 32_768)
        let other = try parts(of: index("b", leafCount: 4000), byteCount: 32_768)
        own.remove(at: 1)
        #expect(files(own + other) == [other.map(\.file)])
    }
}
