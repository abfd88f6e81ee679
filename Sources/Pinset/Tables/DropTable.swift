import Multiformats
import ShardPlanner

/// The files that holders are to delete, or have deleted recently. It applies no rules.
struct DropTable: Sendable {
    fileprivate var records: [PeerID: [CID: DropRecord]] = [:]
    /// It is saved in the header, which every command changes.
    fileprivate var lastGeneration = 0
    private var changed: [DropKey] = []

    mutating func nextGeneration() -> Int {
        lastGeneration += 1
        return lastGeneration
    }

    /// Makes later generations exceed one that is known from elsewhere.
    mutating func raiseGeneration(to generation: Int) {
        lastGeneration = max(lastGeneration, generation)
    }

    /// Numbers a new drop.
    mutating func add(_ key: DropKey, fileByteCount: Int, at index: LogIndex) {
        let pending = DropRecord.Pending(generation: nextGeneration(), fileByteCount: fileByteCount)
        records[key.peer, default: [:]][key.shard, default: DropRecord()].add(pending, at: index)
        changed.append(key)
    }

    /// Removes the pending drops up to a generation.
    ///
    /// - Parameter index: Replaces the log index of the record.
    /// - Returns: The size of their files; `nil` if there are none.
    mutating func confirm(_ key: DropKey, through generation: Int, at index: LogIndex?) -> Int? {
        guard var record = records[key.peer]?[key.shard] else { return nil }
        let confirmed = record.pending.filter { $0.generation <= generation }
        guard !confirmed.isEmpty else { return nil }
        record.pending.removeAll { $0.generation <= generation }
        record.logIndex = index ?? record.logIndex
        records[key.peer]?[key.shard] = record
        changed.append(key)
        return confirmed.reduce(0) { $0 + $1.fileByteCount }
    }

    mutating func forget(_ key: DropKey) {
        records[key.peer]?[key.shard] = nil
        changed.append(key)
    }

    /// - Returns: The shards of its drops.
    mutating func forgetAll(of peer: PeerID) -> [CID] {
        let shards = Array((records.removeValue(forKey: peer) ?? [:]).keys)
        changed += shards.map { DropKey(peer: peer, shard: $0) }
        return shards
    }

    /// Removes the drops that were added to an earlier table. Their generations stay used.
    mutating func revert(to earlier: DropTable) { records = earlier.records }

    // MARK: Rows

    func visit(_ rows: RowVisitor) {
        rows.visit(allKeys, changed: changed, RowKey.drop) { records[$0.peer]?[$0.shard]?.rowValue }
    }

    private var allKeys: [DropKey] {
        records.keys.sorted().flatMap { peer in
            (records[peer] ?? [:]).keys.sorted().map { DropKey(peer: peer, shard: $0) }
        }
    }

    mutating func forgetChanges() { changed = [] }

    mutating func restore(key: [UInt8], _ value: CBOR) throws(WireError) {
        let drop = try RowKey.decodeDrop(key)
        records[drop.peer, default: [:]][drop.shard] = try DropRecord(rowValue: value)
    }

    var findings: [String] {
        allKeys.compactMap { key in
            guard let record = records[key.peer]?[key.shard] else { return nil }
            let generations = record.pending.map(\.generation)
            let isOrdered =
                generations == Set(generations).sorted()
                && generations.allSatisfy { $0 <= record.generation }
                && record.generation <= lastGeneration
            return isOrdered ? nil : "drops of shard \(key.shard) on \(key.peer) are out of order"
        }
    }
}

extension PinsetState {
    var drops: [PeerID: [CID: DropRecord]] { dropTable.records }
    /// The number of the last drop.
    var lastGeneration: Int { dropTable.lastGeneration }
}
