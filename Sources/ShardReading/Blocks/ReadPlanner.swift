import AsyncSupport
import Importer
import Multiformats
import NIOCore

/// A block that a stream will deliver.
struct PlannedBlock: Sendable {
    let cid: CID
    var location: LocatedBlock?
    /// Verified, if the walk had to read the block.
    var bytes: ByteBuffer?
    /// The walk skipped the block because the index lists it as a leaf.
    var isAssumedLeaf = false

    /// An upper bound if the length is unknown.
    var byteCount: Int {
        bytes?.readableBytes ?? location?.byteCount ?? ReadingLimits.maximumBlockByteCount
    }
}

/// Walks a DAG ahead of the data. With an index it reads only the skeleton.
final class ReadPlanner {
    private static let planBlockCount = 256
    private static let planNodeByteCount = 256 << 10
    private static let unindexedWindowCount = 8

    private let dataset: DatasetReader
    private var walk: DAGWalk
    private var known: (cid: CID, bytes: ByteBuffer)?
    private var cursor: IndexCursor?
    private var prefetched:
        [(cid: CID, task: Task<ByteBuffer, any Error>, memory: ReadBudget.Reservation)] = []
    /// Set once the walk has completed or failed.
    private(set) var end: Result<Void, any Error>?

    init(_ walk: DAGWalk, known: (cid: CID, bytes: ByteBuffer)?, in dataset: DatasetReader) {
        self.walk = walk
        self.known = known
        self.dataset = dataset
    }

    deinit {
        for fetch in prefetched { fetch.task.cancel() }
    }

    /// The next blocks. After an error these are the blocks that precede it.
    func plan() async throws -> [PlannedBlock] {
        var blocks: [PlannedBlock] = []
        var nodeByteCount = 0
        var slice = TimeSlice()
        while end == nil, blocks.count < Self.planBlockCount, nodeByteCount < Self.planNodeByteCount
        {
            try await slice.yieldIfElapsed()
            do {
                guard let block = try await step() else { continue }
                nodeByteCount += block.bytes?.readableBytes ?? 0
                blocks.append(block)
            } catch {
                end = .failure(error)
            }
        }
        guard let index = dataset.hints.index else { return blocks }
        let unlocated = blocks.indices.filter {
            blocks[$0].bytes == nil && blocks[$0].location == nil
        }
        do {
            for (number, found) in zip(
                unlocated, try await index.locate(unlocated.map { blocks[$0].cid }))
            {
                // A node is read by itself, from the skeleton.
                if let found, !found.entry.hasNode { blocks[number].location = found.location }
            }
        } catch {
            try dataset.abandon(index)
        }
        return blocks
    }

    private func step() async throws -> PlannedBlock? {
        guard let (cid, isSection, mustSupply) = try walk.next().block else {
            end = .success(())
            return nil
        }
        var block = PlannedBlock(cid: cid)
        if known?.cid == cid {
            block.bytes = known.take()?.bytes
        } else if mustSupply {
            block = try await inspect(cid)
        }
        if mustSupply, let bytes = block.bytes {
            try bytes.withUnsafeReadableBytes { try walk.supply($0, for: cid) }
        } else if mustSupply {
            walk.skipLinks()
        }
        return isSection ? block : nil
    }

    /// Reads a block that may have links, unless the index knows that it has none.
    private func inspect(_ cid: CID) async throws -> PlannedBlock {
        if let index = dataset.hints.index {
            if cursor?.index !== index {
                cursor = IndexCursor(index, shards: dataset.reader.shards, locatesLeaves: false)
            }
            do {
                if let found = try await cursor?.find(cid, upcoming: { walk.lookahead($0) }) {
                    return PlannedBlock(
                        cid: cid, location: found.block.location, bytes: found.bytes,
                        isAssumedLeaf: found.bytes == nil)
                }
            } catch {
                cursor = nil
                try dataset.abandon(index)
            }
        }
        return PlannedBlock(cid: cid, bytes: try await readUnindexed(cid))
    }

    private func readUnindexed(_ cid: CID) async throws -> ByteBuffer {
        let current = prefetched.firstIndex { $0.cid == cid }.map { prefetched.remove(at: $0) }
        let upcoming = walk.lookahead(Self.unindexedWindowCount).filter {
            DAGLinks.canHold($0.codec)
        }
        prefetched.removeAll { !upcoming.contains($0.cid) }
        for next in upcoming where !prefetched.contains(where: { $0.cid == next }) {
            guard
                let memory = dataset.reader.budget.reserveAhead(ReadingLimits.maximumBlockByteCount)
            else { break }
            // Unstructured, because it outlives this call. `deinit` cancels it.
            let task = Task { [dataset] in
                defer { withExtendedLifetime(memory) {} }
                return try await dataset.block(next)
            }
            prefetched.append((next, task, memory))
        }
        if let current { return try await current.task.value }
        return try await dataset.block(cid)
    }
}
