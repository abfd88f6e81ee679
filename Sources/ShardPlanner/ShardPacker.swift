/// Why a block cannot be packed.
public enum PackingError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The block would not fit even an empty shard: a shard stays strictly below its limit.
    case blockTooLarge(blockByteCount: Int, shardLimitByteCount: Int)

    public var description: String {
        switch self {
        case .blockTooLarge(let block, let limit):
            "a block of \(block) bytes does not fit an empty shard, whose blocks must total less than "
                + "\(limit) bytes; raise the shard size above \(block) or use smaller chunks"
        }
    }
}

/// Cuts a stream of blocks into shards by the rule of ipfs-cluster (`adder/sharding`).
///
/// A block joins the open shard when the shard stays strictly below the limit; otherwise it begins
/// the next one. Only block bytes count. The caller leaves out blocks it has packed before.
///
///     var packer = ShardPacker(limit: 100 << 20)
///     var shards: [[CID]] = []
///     for (cid, size) in blocks {
///         if try packer.add(blockByteCount: size) { shards.append([]) }
///         shards[shards.count - 1].append(cid)
///     }
///     let clusterDAG = try ListNode.root(of: shards.map { try ListNode.root(of: $0) })
public struct ShardPacker: Sendable {
    /// The shard that takes the next block if it fits.
    public struct OpenShard: Equatable, Sendable {
        /// Place of the shard in its upload, from 0.
        public var number: Int
        /// Sum of its block sizes, in bytes.
        public var byteCount: Int
        public var blockCount: Int
    }

    /// Default sum of block sizes that a shard stays below: 100 MiB, as in ipfs-cluster.
    public static let defaultLimitByteCount = 104_857_600
    /// The most blocks a list node with one indirect level can name.
    public static let maximumBlockCount = ListNode.maximumLinks * ListNode.maximumLinks

    /// Sum of block sizes that a shard stays below, in bytes; `nil` for no limit.
    public let limitByteCount: Int?
    /// `nil` until the first block.
    public private(set) var openShard: OpenShard?
    private var isOpenShardEnded = false

    /// - Parameter limit: Sum of block sizes that a shard stays below, in bytes; `nil` for one
    ///   shard without a limit of size.
    public init(limit: Int? = defaultLimitByteCount) {
        precondition(limit.map { $0 > 0 } ?? true, "a shard limit is positive")
        limitByteCount = limit
    }

    /// Packs one block.
    ///
    /// - Returns: Whether the block begins a new shard; always true for the first block.
    /// - Throws: `blockTooLarge` when it would not fit an empty shard; nothing has changed then.
    public mutating func add(blockByteCount: Int) throws(PackingError) -> Bool {
        if let limitByteCount, blockByteCount >= limitByteCount {
            throw .blockTooLarge(
                blockByteCount: blockByteCount, shardLimitByteCount: limitByteCount)
        }
        if continuesShard(withBlockByteCount: blockByteCount) {
            openShard?.byteCount += blockByteCount
            openShard?.blockCount += 1
            return false
        }
        isOpenShardEnded = false
        openShard = OpenShard(
            number: openShard.map { $0.number + 1 } ?? 0, byteCount: blockByteCount, blockCount: 1)
        return true
    }

    /// Makes the next block begin a new shard, although it may fit the open one.
    package mutating func endShard() { isOpenShardEnded = true }

    /// Whether a block would join the open shard.
    package func continuesShard(withBlockByteCount blockByteCount: Int) -> Bool {
        guard let shard = openShard, !isOpenShardEnded, shard.blockCount < Self.maximumBlockCount
        else { return false }
        guard let limitByteCount else { return true }
        return shard.byteCount + blockByteCount < limitByteCount
    }
}
