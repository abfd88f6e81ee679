import Multiformats
import Pinset
import SeededRandom
import ShardPlanner

/// A block whose bytes are represented by a number.
struct Block: Hashable {
    /// Large, so that the production reservation sizes matter.
    static let fullByteCount = 16 << 20
    static let smallByteCount = 1000
    /// A full block counts as so many in a shard, so that datasets are large enough to be stacks.
    static let fullBlockCount = 512

    let value: UInt64
    var byteCount = Block.fullByteCount

    var blockCount: Int { byteCount == Self.fullByteCount ? Self.fullBlockCount : 1 }
}

/// One version of a dataset.
struct Dataset {
    static let shardLimitByteCount = 4 * Block.fullByteCount + 1

    let name: String
    let blocks: [Block]
    let root: CID

    /// Consecutive versions share about a third of their blocks, so most are flat.
    init(family: Int, version: Int) {
        let blocks = (0..<[8, 3, 10][family % 3]).map { position -> Block in
            let values = (0...version).map {
                Content.hash([UInt64(family), UInt64(position), UInt64($0)])
            }
            return Block(value: values.last { !$0.isMultiple(of: 3) } ?? values[0])
        }
        self.init(family: family, leaves: blocks)
    }

    /// The first version with one block replaced, so that any two edits share their layers.
    init(family: Int, edit: Int) {
        var blocks = Array(Dataset(family: family, version: 0).blocks.dropLast())
        blocks[edit % blocks.count] = Block(value: Content.hash([UInt64(family), UInt64(edit)]))
        self.init(family: family, leaves: blocks)
    }

    private init(family: Int, leaves: [Block]) {
        name = "dataset-\(family)"
        var blocks = leaves
        // The root node. After a full shard, it makes one that is too small for erasure coding.
        blocks.append(
            Block(value: Content.hash(blocks.map(\.value)), byteCount: Block.smallByteCount))
        self.blocks = blocks
        root = Content.cid(.dagPB, blocks.map(\.value))
    }
}

/// The shard of each block of a layout.
typealias BlockIndex = [Block: CID]

/// Remembers what each CID stands for, so that simulated files need no bytes.
final class Content {
    private var shards: [CID: [Block]] = [:]
    private var indexes: [Block: BlockIndex] = [:]

    func blocks(of shard: CID) -> [Block] { shards[shard] ?? [] }

    func index(in shard: CID) -> BlockIndex? { blocks(of: shard).first.flatMap { indexes[$0] } }

    func shard(_ blocks: [Block]) -> ShardDescription {
        let cid = Self.cid(.dagCBOR, blocks.map(\.value))
        shards[cid] = blocks
        return ShardDescription(
            cid: cid, blockCount: blocks.reduce(0) { $0 + $1.blockCount },
            payloadByteCount: blocks.byteCount,
            fileByteCount: blocks.fileByteCount, depth: 1)
    }

    /// Encodes an index as one block. Equal indexes give equal blocks.
    func page(of index: BlockIndex) -> Block {
        var sum: UInt64 = 0
        for (block, shard) in index { sum &+= Self.hash([block.value, Self.word(of: shard)]) }
        let page = Block(value: sum, byteCount: Block.smallByteCount)
        indexes[page] = index
        return page
    }

    static func fragments(of shard: ShardDescription, _ code: FragmentCode) -> [ShardDescription] {
        let layout = code.layout(shardByteCount: shard.fileByteCount)
        let words = [
            word(of: shard.cid), UInt64(layout.dataCount), UInt64(layout.parityCount),
            UInt64(code.format.rawValue),
        ]
        return (0..<layout.fragmentCount).map {
            ShardDescription(
                cid: cid(.dagCBOR, words + [UInt64($0)]), blockCount: layout.blockCount,
                payloadByteCount: layout.payloadByteCount, fileByteCount: layout.fileByteCount,
                depth: layout.depth)
        }
    }

    static func hash(_ words: [UInt64]) -> UInt64 {
        words.reduce(0) { hash, word in
            var generator = SeededGenerator(seed: hash &* 31 &+ word)
            return generator.next()
        }
    }

    static func cid(_ codec: Codec, _ words: [UInt64]) -> CID {
        var generator = SeededGenerator(seed: hash(words))
        return generator.bytes(32).withUnsafeBytes {
            CID(version: .v1, codec: codec, hashFunction: .sha2_256, digest: $0)
        }
    }

    private static func word(of cid: CID) -> UInt64 {
        cid.withDigest { $0.loadUnaligned(as: UInt64.self) }
    }
}

extension Sequence<Block> {
    var byteCount: Int { reduce(0) { $0 + $1.byteCount } }

    /// The framing makes a full shard exceed its first reservation.
    var fileByteCount: Int { byteCount + byteCount / 50 + 200 }
}
