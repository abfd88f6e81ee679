import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Spill

/// The blocks that the roots of some stacks reach, by multihash key.
///
/// A subtree is walked once, with the layers of the first stack that reaches it. Another stack may
/// depend on another copy of its blocks, so every copy of a reachable block is live.
///
/// `@unchecked Sendable`: one task owns it, and waits whenever it passes it to a worker.
final class ReachableBlocks: @unchecked Sendable {
    private static let omittedBit: UInt64 = 16

    /// For each key, a bit for each way in which its links were followed, or only `omittedBit`.
    private let visited: SpillTable
    private var walked: Set<UploadID> = []
    /// False during and after a walk that did not complete, whose nodes hide unvisited subtrees.
    private var isValid = true
    /// How many blocks a walk has reached after they were omitted from a replacement.
    private(set) var revivedCount = 0

    init(scratch: any ScratchSpace) {
        visited = SpillTable(scratch: scratch, seed: UInt64.random(in: 0...UInt64.max))
    }

    func contains(_ key: Key32) throws -> Bool {
        precondition(isValid, "an incomplete walk proves no block dead")
        return try (visited.lookup(SpillKey(key)) ?? 0) & ~Self.omittedBit != 0
    }

    /// Records that a replacement omits a block that no walk has reached.
    func noteOmitted(_ key: Key32) throws { try visited.insert(SpillKey(key), Self.omittedBit) }

    /// Walks the stacks that still exist.
    ///
    /// - Throws: If a block is not listed or a node cannot be read.
    func add(_ stacks: [UploadID], from driver: any ReplicatedState, reader: BlockReader)
        async throws
    {
        guard isValid else { throw CompactionError.outdated }
        // Oldest first, because a merge would interrupt a long walk of the newest.
        let ordered = try await driver.read { [new = Set(stacks).subtracting(walked)] state in
            new.map { (state.savedLayout($0)?.payloadByteCount ?? 0, $0) }.sorted(by: <).map(\.1)
        }
        for id in ordered {
            walked.insert(id)
            guard let stack = try await driver.read({ $0.holder(id) }) else { continue }
            isValid = false
            do {
                let dataset = try await reader.open(stack.root) { $0.indexedLayers(of: id) }
                try await dataset.walk(stack.root, entering: enter) { _, _ in }
            } catch {
                let layers = try await driver.read { $0.holder(id)?.layers }
                throw layers == stack.layers ? error : CompactionError.outdated
            }
            isValid = true
        }
    }

    /// Marks a block, and returns whether its links have yet to be followed.
    private func enter(_ cid: CID) throws -> Bool {
        let bit: UInt64 =
            switch cid.codec {
            case .dagPB: 2
            case .dagCBOR: 4
            case .dagJSON: 8
            default: 1
            }
        let key = SpillKey(cid.multihashKey32)
        let bits = try visited.lookup(key) ?? 0
        guard bits & bit == 0 else { return false }
        if bits == Self.omittedBit { revivedCount += 1 }
        try visited.insert(key, bits | bit)
        return true
    }
}
