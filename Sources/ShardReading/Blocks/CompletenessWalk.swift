import Importer
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import Spill

/// Finds out whether stacks have a readable copy of every block. One task uses it.
///
/// A subtree that is complete in the first layers of one stack is complete in every stack that
/// starts with the same layers, so it is walked once for all of them.
package final class CompletenessWalk {
    /// The first layers of a stack.
    private struct Prefix: Hashable {
        let shorter: UInt64?
        let last: UploadID
    }

    private struct Stack {
        let index: IndexHandle
        /// The number of the prefix that ends with each layer.
        let prefixes: [UInt64]
    }

    /// A deeper DAG counts as incomplete, which bounds the memory of the recursion.
    private static let depthLimit = 4096
    private static let batchCount = 256

    package let unreadable: Set<CID>
    private let reader: BlockReader
    private let keys: CIDKeys
    private var numbers: [Prefix: UInt64] = [:]
    /// For each complete node, the number of the shortest prefix that has its subtree.
    private let complete: SpillTable

    package init(unreadable: Set<CID>, reader: BlockReader) {
        let scratch = reader.environment.storage.scratch
        let seed = UInt64.random(in: 0...UInt64.max)
        self.unreadable = unreadable
        self.reader = reader
        keys = CIDKeys(seed: seed)
        complete = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16, seed: seed)
    }

    /// - Throws: If an index or a node cannot be read.
    package func isComplete(_ root: CID, layers: [UploadID]) async throws -> Bool {
        let index = try await reader.environment.driver.read { [reader] in
            reader.indexes.open(root, layers: $0.indexedLayers(layers), for: .completeness, in: $0)
        }
        var prefixes: [UInt64] = []
        for layer in index.layerIDs {
            let prefix = Prefix(shorter: prefixes.last, last: layer)
            prefixes.append(numbers[prefix] ?? UInt64(numbers.count))
            numbers[prefix] = prefixes.last
        }
        guard !prefixes.isEmpty else { return false }
        let stack = Stack(index: index, prefixes: prefixes)
        if try await lastLayer(neededBy: [root], in: stack, depth: 0) != nil { return true }
        // A shard that is known to be unreadable explains the missing block.
        let skipped = index.layers.flatMap(\.skippedShards)
        if let gap = index.gap, !unreadable.isSuperset(of: skipped) { throw gap }
        return false
    }

    /// The position of the newest layer that some subtrees need; `nil` if they lack a block.
    private func lastLayer(neededBy cids: [CID], in stack: Stack, depth: Int) async throws -> Int? {
        guard depth < Self.depthLimit else { return nil }
        var last = 0
        for start in stride(from: 0, to: cids.count, by: Self.batchCount) {
            try Task.checkCancellation()
            var unknown: [CID] = []
            for cid in cids[start...].prefix(Self.batchCount) {
                let prefix = try complete.lookup(SpillKey(keys.key(of: cid)))
                if let position = prefix.flatMap(stack.prefixes.firstIndex) {
                    last = max(last, position)
                } else {
                    unknown.append(cid)
                }
            }
            var located = try await stack.index.locate(
                unknown.filter { !$0.isIdentity }, excluding: unreadable)[...]
            for cid in unknown {
                let block = cid.isIdentity ? nil : located.removeFirst()
                guard let position = try await lastLayer(of: cid, block, in: stack, depth: depth)
                else { return nil }
                last = max(last, position)
            }
        }
        return last
    }

    private func lastLayer(of cid: CID, _ block: IndexedBlock?, in stack: Stack, depth: Int)
        async throws -> Int?
    {
        let own = block.flatMap { stack.index.layerIDs.firstIndex(of: $0.layer) } ?? 0
        if block?.isLeaf == true { return own }
        guard let links = try await links(of: cid, block, in: stack) else { return nil }
        guard let below = try await lastLayer(neededBy: links, in: stack, depth: depth + 1) else {
            return nil
        }
        try complete.insert(SpillKey(keys.key(of: cid)), stack.prefixes[max(own, below)])
        return max(own, below)
    }

    /// `nil` if the block is missing.
    private func links(of cid: CID, _ block: IndexedBlock?, in stack: Stack) async throws -> [CID]?
    {
        var bytes = cid.identityData.map { ByteBuffer(bytes: $0) }
        if let block {
            bytes =
                block.entry.hasNode
                ? try await stack.index.nodes([block])[0]
                : try await reader.shards.blocks([block.location])[0]
        }
        return try bytes?.withUnsafeReadableBytes { try DAGLinks.links(of: cid, $0) }
    }
}
