import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardStorage

extension ShardReader {
    /// Lists the data blocks of a shard in file order, skipping the contents of large blocks.
    ///
    /// Each call of `body` gets the blocks of one list node. The shard's CID has proved all of them
    /// when this method returns.
    ///
    /// - Returns: The number of bytes read.
    @discardableResult
    package func scan(_ shard: CID, _ body: ([ScannedBlock]) async throws -> Void) async throws
        -> Int
    {
        var placement = try await placement(of: [shard])
        guard let description = placement.shards[shard]?.description else {
            throw BlockReadError.notFound(shard)
        }
        var search = SuspectSearch()
        var failure = ReadFailure(owners: placement.owners)
        var delivered: [CID] = []
        while let excluded = search.next() {
            placement.conditions.excluded = excluded
            let scan = ShardScan(description, reader: self, placement: placement)
            do {
                var number = 0
                while let (node, blocks) = try await scan.nextGroup() {
                    if number == delivered.count {
                        delivered.append(node)
                        try await body(blocks)
                    }
                    guard delivered[number] == node else { throw failure.error(for: shard) }
                    number += 1
                }
                return scan.readByteCount
            } catch let error as ReadFailure {
                failure = error
            } catch is ShardScan.Mismatch {
                search.suspect(scan.usedFiles)
                for file in scan.usedFiles where failure.corrupt.insert(file.peer).inserted {
                    await files.requestInspection(of: file, on: placement.holders[file.peer])
                }
            }
        }
        throw failure.error(for: shard)
    }
}

/// One pass over the section heads of a shard file.
private final class ShardScan {
    /// The sections are not those of the shard.
    struct Mismatch: Error {}

    private static let windowByteCount = 1 << 20
    /// Covers the node between two large files, and the head after it.
    private static let shortWindowByteCount = max(4 << 10, ScannedBlock.headByteCount)
    private static let largeSectionByteCount = 128 << 10
    private static let predictedHeadCount = 32

    private let shard: ShardDescription
    private let reader: ShardReader
    private let placement: ShardReader.Placement
    private let list = ListNodeBuilder()
    private var windows: ArraySlice<(start: Int, bytes: ByteBuffer)> = []
    private var offset = FragmentLayout.headerByteCount
    private var lastSectionByteCount = 0
    private var isPredictable = true
    /// The length of the small sections since the last large one.
    private var smallRunByteCount = 0
    private var blockCount = 0
    private var group: [ScannedBlock] = []
    private(set) var usedFiles: Set<StoredFile> = []
    private(set) var readByteCount = 0

    init(_ shard: ShardDescription, reader: ShardReader, placement: ShardReader.Placement) {
        self.shard = shard
        self.reader = reader
        self.placement = placement
    }

    /// The next list node that links to data blocks, and those blocks.
    func nextGroup() async throws -> (CID, [ScannedBlock])? {
        while blockCount < shard.blockCount {
            let block = try await nextSection()
            blockCount += 1
            if let leaf = try list.append(block.section) {
                guard try await nextSection().location.cid == leaf.cid else { throw Mismatch() }
                defer { group = [block] }
                return (leaf.cid, group)
            }
            group.append(block)
        }
        guard !group.isEmpty else { return nil }
        let end = list.finish()
        // Finding the list node in its place proves the length of the last block.
        guard end.root == shard.cid, try await nextSection().location.cid == end.blocks[0].cid
        else {
            throw Mismatch()
        }
        defer { group = [] }
        return (end.blocks[0].cid, group)
    }

    private func nextSection() async throws -> ScannedBlock {
        let end = min(offset + ScannedBlock.headByteCount, shard.fileByteCount)
        windows = windows.drop { $0.start + $0.bytes.readableBytes < end }
        if windows.first.map({ $0.start > offset }) ?? true { try await loadWindows() }
        guard let window = windows.first else { throw Mismatch() }
        let parsed = window.bytes.withUnsafeReadableBytes {
            ScannedBlock(
                head: .init(rebasing: $0[(offset - window.start)...]), at: offset, in: shard)
        }
        guard let block = parsed else { throw Mismatch() }
        lastSectionByteCount = block.location.range.upperBound - offset
        isPredictable = block.envelope == nil
        offset += lastSectionByteCount
        let isLarge = lastSectionByteCount >= Self.largeSectionByteCount
        smallRunByteCount = isLarge ? 0 : smallRunByteCount + lastSectionByteCount
        return block
    }

    /// A large block is usually followed by more of the same size, whose heads can be predicted.
    private func loadWindows() async throws {
        let isLarge = lastSectionByteCount >= Self.largeSectionByteCount
        let isMostlyLarge = shard.storedByteCount >= shard.blockCount * Self.largeSectionByteCount
        // Among large blocks, the window grows only with a run of small ones.
        let length =
            isLarge || isMostlyLarge
            ? min(Self.shortWindowByteCount + 4 * smallRunByteCount, Self.windowByteCount)
            : Self.windowByteCount
        let starts = (0..<(isLarge && isPredictable ? Self.predictedHeadCount : 1))
            .map { offset + $0 * lastSectionByteCount }.filter { $0 < shard.fileByteCount }
        let ranges = starts.map {
            ShardRange(shard: shard.cid, range: $0..<min($0 + length, shard.fileByteCount))
        }
        windows = []
        for (start, outcome) in zip(starts, try await reader.fetch(ranges, at: placement)) {
            let fetched = try outcome.get()
            usedFiles.formUnion(fetched.files)
            readByteCount += fetched.bytes.readableBytes
            windows.append((start, fetched.bytes))
        }
    }
}
