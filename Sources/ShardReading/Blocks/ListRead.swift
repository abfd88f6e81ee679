import Multiformats
import NIOCore

/// Reads a list of verified blocks, with one index lookup and one read for many of them.
///
/// A block that no index of the roots lists is searched like a single one. So is every block of a
/// confined reader, because an index also lists blocks that the token must not see.
package struct ListRead: Sendable {
    package enum Outcome: Sendable {
        case block(ByteBuffer)
        /// The index lists it as a leaf, and it was not read.
        case skippedLeaf
        /// A read of this block alone reports the cause, or finds another copy.
        case unreadable
    }

    private enum Source: Sendable {
        case skippedLeaf
        case indexed(IndexedBlock, IndexHandle)
        case search(CID)

        var byteCount: Int {
            switch self {
            case .skippedLeaf: 0
            case .indexed(let block, _): block.location.byteCount
            case .search: ListRead.runByteCount / ListRead.concurrentSearchCount
            }
        }
    }

    private static let lookupCount = 256
    /// The blocks that are read together.
    private static let runByteCount = 2 << 20
    private static let concurrentSearchCount = 8

    private let reader: BlockReader
    private var datasets: [DatasetReader] = []

    /// - Parameter roots: Pinned roots that probably contain the blocks.
    package init(_ reader: BlockReader, roots: [CID]) async throws {
        self.reader = reader
        for root in roots { datasets.append(try await reader.open(root)) }
    }

    /// Visits the blocks in order, until `visit` returns `false`.
    ///
    /// - Parameters:
    ///   - skipsLeaf: Whether the block at a position need not be read if it is a leaf.
    ///   - visit: Must not keep the bytes, which count against the read budget only during the call.
    package func forEach(
        _ cids: [CID], skipsLeaf: (Int) -> Bool, visit: (Int, Outcome) -> Bool
    ) async throws {
        for start in stride(from: 0, to: cids.count, by: Self.lookupCount) {
            let slice = Array(cids[start...].prefix(Self.lookupCount))
            var sources = try await locate(slice) { skipsLeaf(start + $0) }[...]
            while !sources.isEmpty {
                let run = sources.prefix(reaching: Self.runByteCount, size: \.byteCount)
                let memory = try await reader.budget.reserve(run.reduce(0) { $0 + $1.byteCount })
                defer { withExtendedLifetime(memory) {} }
                for (number, outcome) in zip(run.indices, try await read(Array(run))) {
                    guard visit(start + number, outcome) else { return }
                }
                sources = sources.dropFirst(run.count)
            }
        }
    }

    private func locate(_ cids: [CID], skipsLeaf: (Int) -> Bool) async throws -> [Source] {
        var sources = cids.map(Source.search)
        guard reader.restrictedToken == nil else { return sources }
        var pending = Array(cids.indices)
        for dataset in datasets where !pending.isEmpty {
            guard let index = dataset.hints.index else { continue }
            let found: [IndexedBlock?]
            do {
                found = try await index.locate(pending.map { cids[$0] })
            } catch {
                try dataset.abandon(index)
                continue
            }
            for case (let number, let block?) in zip(pending, found) {
                let isSkipped = block.isLeaf && skipsLeaf(number)
                sources[number] = isSkipped ? .skippedLeaf : .indexed(block, index)
            }
            pending = zip(pending, found).filter { $0.1 == nil }.map(\.0)
        }
        return sources
    }

    private func read(_ sources: [Source]) async throws -> [Outcome] {
        var outcomes = [Outcome](repeating: .unreadable, count: sources.count)
        var inShards: [Int: LocatedBlock] = [:]
        var inSkeletons: [ObjectIdentifier: (index: IndexHandle, nodes: [Int: IndexedBlock])] = [:]
        var searched: [Int: CID] = [:]
        for (number, source) in sources.enumerated() {
            switch source {
            case .skippedLeaf: outcomes[number] = .skippedLeaf
            case .indexed(let block, let index) where block.entry.hasNode:
                inSkeletons[ObjectIdentifier(index), default: (index, [:])].nodes[number] = block
            case .indexed(let block, _): inShards[number] = block.location
            case .search(let cid): searched[number] = cid
            }
        }
        // Each `try?` leaves blocks `unreadable`.
        for (index, nodes) in inSkeletons.values {
            let found = try? await index.nodes(Array(nodes.values))
            for (number, bytes) in zip(nodes.keys, found ?? []) { outcomes[number] = .block(bytes) }
        }
        let found = try? await reader.shards.outcomes(of: Array(inShards.values))
        for case (let number, .success(let bytes)) in zip(inShards.keys, found ?? []) {
            outcomes[number] = .block(bytes)
        }
        await withTaskGroup(of: (Int, ByteBuffer?).self) { group in
            for (number, cid) in searched {
                group.addTask {
                    let bytes = try? await search(cid)
                    return (number, bytes)
                }
            }
            for await case (let number, let bytes?) in group { outcomes[number] = .block(bytes) }
        }
        try Task.checkCancellation()
        return outcomes
    }

    /// Each block gets a read of its own, because a confined read checks access only at its start.
    private func search(_ cid: CID) async throws -> ByteBuffer {
        try await reader.open(datasets.first?.root ?? cid, startingAt: cid).block(cid)
    }
}
