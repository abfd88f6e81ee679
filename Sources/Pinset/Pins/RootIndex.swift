import Multiformats
import ShardPlanner

/// Orders and counters over the pinned and restorable roots. Derived from them, never saved.
struct RootIndex: Sendable {
    private(set) var all = SortedSet<CID>()
    private(set) var byTime = SortedSet<PinTimeKey>()
    private(set) var byOwnerAndTime: [String: SortedSet<PinTimeKey>] = [:]
    private(set) var expiries = SortedSet<Deadline<CID>>()
    private(set) var withReplaceableLayouts: Set<CID> = []
    private(set) var singleReplicaCount = 0
    /// The restorable pins of each root.
    private(set) var removals: [CID: SortedSet<Deadline<UploadID>>] = [:]
    private(set) var removalEnds = SortedSet<Deadline<UploadID>>()
    /// Includes the layouts of restorable roots.
    private(set) var layoutsWithDeadBlocks: Set<UploadID> = []

    mutating func insert(_ pin: RootRecord) {
        all.insert(pin.root)
        byTime.insert(PinTimeKey(pin))
        for owner in pin.owners {
            byOwnerAndTime[owner, default: SortedSet()].insert(PinTimeKey(pin))
        }
        if let time = pin.options.expireAt { expiries.insert(Deadline(time: time, key: pin.root)) }
        // An owner's layout replaces the current one once no other claim uses that.
        if pin.retained.contains(where: { $0.isDispensable || $0.claims?.users.isEmpty == false }) {
            withReplaceableLayouts.insert(pin.root)
        }
        if pin.options.policy.replicationMax == 1 { singleReplicaCount += 1 }
        insertLayouts(of: pin)
    }

    mutating func remove(_ pin: RootRecord) {
        all.remove(pin.root)
        byTime.remove(PinTimeKey(pin))
        for owner in pin.owners { byOwnerAndTime.remove(PinTimeKey(pin), under: owner) }
        if let time = pin.options.expireAt { expiries.remove(Deadline(time: time, key: pin.root)) }
        withReplaceableLayouts.remove(pin.root)
        if pin.options.policy.replicationMax == 1 { singleReplicaCount -= 1 }
        for upload in pin.uploads { layoutsWithDeadBlocks.remove(upload) }
    }

    mutating func insert(_ removed: RemovedRoot) {
        let deadline = Deadline(time: removed.end, key: removed.record.upload)
        removals[removed.record.root, default: SortedSet()].insert(deadline)
        removalEnds.insert(deadline)
        insertLayouts(of: removed.record)
    }

    mutating func remove(_ removed: RemovedRoot) {
        let deadline = Deadline(time: removed.end, key: removed.record.upload)
        removals.remove(deadline, under: removed.record.root)
        removalEnds.remove(deadline)
        for upload in removed.record.uploads { layoutsWithDeadBlocks.remove(upload) }
    }

    private mutating func insertLayouts(of root: RootRecord) {
        for layout in root.layouts where layout.liveByteCount ?? .max < layout.payloadByteCount {
            layoutsWithDeadBlocks.insert(layout.upload)
        }
    }
}

struct Deadline<Key: Comparable & Sendable>: Comparable, Sendable {
    let time: LogTime
    let key: Key

    static func < (left: Self, right: Self) -> Bool {
        (left.time, left.key) < (right.time, right.key)
    }
}

extension RootRecord {
    /// Orders versions by their latest add. Version 1 recorded only its time, not its log index.
    package func isNewer(than other: RootRecord) -> Bool {
        VersionKey(self) < VersionKey(other)
    }
}

/// Sorts the newest version first.
struct VersionKey: Comparable, Sendable {
    let index: LogIndex
    let time: LogTime
    let root: CID

    init(_ pin: RootRecord) {
        index = pin.addedIndex ?? .beforeFirst
        time = pin.pinnedAt
        root = pin.root
    }

    static func < (left: Self, right: Self) -> Bool {
        (left.index, left.time, left.root) > (right.index, right.time, right.root)
    }
}
