import Multiformats
import Pinset
import ShardPlanner

/// Decides when deleted versions and committed drafts have left enough garbage to justify a walk.
///
/// A **family** is the holders of a layer that is the first of some stacks, and has that layer's
/// ID. Its stacks grow with each version, so their sizes tell how much lies between two of them.
struct GarbageEstimates: Sendable {
    struct Size: Sendable {
        let root: CID
        let storedByteCount: Int
        let liveByteCount: Int
        let blockCount: Int
        let shardCount: Int

        /// What the earlier versions had, and this one has replaced or removed.
        var deadByteCount: Int { storedByteCount - liveByteCount }
    }

    private struct Family: Sendable {
        var holders: [UploadID: Size] = [:]
        /// What the deletions and commits since the last walk may have freed.
        var suspectedByteCount = 0
        var deletedCount = 0

        var isWorthWalking: Bool {
            guard let largest = holders.values.max(by: { $0.storedByteCount < $1.storedByteCount })
            else { return false }
            let live = holders.values.map(\.liveByteCount).max() ?? 0
            let gain = min(suspectedByteCount, largest.storedByteCount - live)
            // A walk costs per block, so few large blocks justify it sooner.
            let threshold = min(largest.storedByteCount / 8, largest.blockCount * 4096)
            // Each deleted version probably leaves a small shard to join.
            return gain > threshold || deletedCount >= max(64, largest.shardCount / 8)
        }
    }

    private var families: [UploadID: Family] = [:]
    private var memberships: [UploadID: UploadID] = [:]

    static func allFamilies(in state: PinsetState) -> [UploadID] {
        Set(state.allStacks.compactMap { state.versionStack($0)?.layers.first }).sorted()
    }

    /// - Parameter changes: `nil` if some were missed.
    /// - Returns: The families to walk. Their estimates start again at zero.
    mutating func note(_ changes: ChangeSet?, in state: PinsetState) -> [UploadID] {
        var (deleted, added) = ([UploadID: [Size]](), Set<UploadID>())
        var new: [UploadID] = []
        for id in changes?.layouts ?? Set(state.allStacks).union(memberships.keys) {
            if memberships[id] == nil { new.append(id) }
            if let family = memberships.removeValue(forKey: id),
                let size = families[family]?.holders.removeValue(forKey: id)
            {
                // A switch gives a stack another ID, and keeps its root.
                let isDeleted = state.contentUploads(of: size.root).isEmpty
                deleted[family, default: []] += isDeleted ? [size] : []
            }
            guard let family = state.versionStack(id)?.layers[0] ?? families[id].map({ _ in id })
            else { continue }
            if families[family] == nil { added.insert(family) }
            for holder in [id, family] { register(holder, in: family, state) }
        }
        for (id, sizes) in deleted {
            guard let survivors = families[id]?.holders.values, !survivors.isEmpty else {
                families[id] = nil
                continue
            }
            let byteCount = Self.exclusiveByteCount(of: sizes, among: Array(survivors))
            families[id]?.suspectedByteCount += byteCount
            families[id]?.deletedCount += sizes.count
        }
        let committed = Set(new.compactMap { suspectOverwritten(in: $0, state) })
        guard changes?.roots.contains(where: { state.contentUploads(of: $0).isEmpty }) ?? true
        else { return takeDue(among: committed) }
        for id in added {
            // Versions may have been deleted before this peer saw them.
            let dead = families[id]?.holders.values.map(\.deadByteCount).min() ?? 0
            families[id]?.suspectedByteCount += dead
        }
        let borrowers = suspect(changes?.shards ?? [], in: state)
        return takeDue(among: added.union(deleted.keys).union(borrowers).union(committed))
    }

    private mutating func takeDue(among candidates: Set<UploadID>) -> [UploadID] {
        let due = candidates.filter { families[$0]?.isWorthWalking == true }
        for id in due { families[id] = families[id].map { Family(holders: $0.holders) } }
        return due.sorted()
    }

    /// At most the bytes that only some deleted versions of one history had: for each, those that
    /// were added since the surviving version before it and removed by the version after it.
    static func exclusiveByteCount(of deleted: [Size], among survivors: [Size]) -> Int {
        guard !deleted.isEmpty else { return 0 }
        let history = (survivors.map { ($0, false) } + deleted.map { ($0, true) }).sorted {
            ($0.0.storedByteCount, $0.0.root) < ($1.0.storedByteCount, $1.0.root)
        }
        var (total, earlierByteCount) = (0, 0)
        for (position, (size, isDeleted)) in history.enumerated() {
            guard isDeleted else {
                earlierByteCount = size.storedByteCount
                continue
            }
            let next = history.dropFirst(position + 1).first?.0
            let removed = next.map { max(0, $0.deadByteCount - size.deadByteCount) } ?? .max
            total += min(size.storedByteCount - earlierByteCount, removed)
        }
        return total
    }

    private mutating func register(_ id: UploadID, in family: UploadID, _ state: PinsetState) {
        guard let layout = state.savedLayout(id), let root = state.holder(id)?.root else { return }
        memberships[id] = family
        families[family, default: Family()].holders[id] = Size(
            root: root, storedByteCount: layout.payloadByteCount,
            liveByteCount: layout.liveByteCount ?? layout.payloadByteCount,
            blockCount: layout.blockCount, shardCount: layout.shardCount)
    }

    /// Counts the files that a draft may have overwritten or removed before its commit. The new
    /// stack lists the layers of all writes, so it has them although no version ever did.
    ///
    /// - Returns: The family of the stack, if the commit of a draft has created it.
    private mutating func suspectOverwritten(in stack: UploadID, _ state: PinsetState) -> UploadID?
    {
        // The stack's ID and that of its upload are each other's complement.
        guard let options = state.upload(stack.stackID)?.options,
            options.request?.commitsDraft == true, let family = memberships[stack],
            let size = families[family]?.holders[stack]
        else { return nil }
        let base = options.base.flatMap { families[family]?.holders[$0] }
        let addedByteCount = size.storedByteCount - (base?.storedByteCount ?? 0)
        let deadByteCount = size.deadByteCount - (base?.deadByteCount ?? 0)
        families[family]?.suspectedByteCount += max(0, min(addedByteCount, deadByteCount))
        return family
    }

    /// Counts shards that may have lost a user, such as the dataset that they were copied from.
    ///
    /// - Returns: The families that use them.
    private mutating func suspect(_ shards: Set<CID>, in state: PinsetState) -> Set<UploadID> {
        var byteCounts: [UploadID: Int] = [:]
        for shard in shards.compactMap(state.shard) {
            for use in shard.uses where state.isInStack(use.upload) {
                byteCounts[use.upload, default: 0] += shard.description.payloadByteCount
            }
        }
        var users: Set<UploadID> = []
        for (layer, byteCount) in byteCounts {
            for id in Set(state.holders(ofLayer: layer).compactMap { memberships[$0] }) {
                families[id]?.suspectedByteCount += byteCount
                users.insert(id)
            }
        }
        return users
    }
}
