import Multiformats

/// Sealed shards by CID, in no particular order.
///
/// Records are stored densely: a dictionary would repeat each CID and leave up to 62 % of its large
/// slots empty. The parts grow independently, because moving millions of records at once would pause
/// all peers at the same command.
struct ShardTable: Sendable, Sequence {
    private static let partCount = 256

    /// By the first byte of the digest.
    private var parts = [Part](repeating: Part(), count: partCount)

    var keys: [CID] { map { $0.key } }

    /// A record must be stored under its own CID.
    subscript(cid: CID) -> ShardRecord? {
        get { parts[Self.part(of: cid)].record(cid) }
        set {
            if let newValue {
                parts[Self.part(of: cid)].store(newValue)
            } else {
                parts[Self.part(of: cid)].remove(cid)
            }
        }
    }

    func makeIterator() -> AnyIterator<(key: CID, value: ShardRecord)> {
        let lists: [[ShardRecord]] = parts.map { $0.records }
        var records = lists.joined().makeIterator()
        return AnyIterator {
            guard let record = records.next() else { return nil }
            return (key: record.description.cid, value: record)
        }
    }

    private static func part(of cid: CID) -> Int { cid.withDigest { Int($0.first ?? 0) } }
}

private struct Part: Sendable {
    private struct Slot: Sendable {
        let hash: UInt32
        var position: UInt32
    }

    private(set) var records: [ShardRecord] = []
    /// Sorted by hash.
    private var slots: [Slot] = []

    init() {}

    func record(_ cid: CID) -> ShardRecord? {
        guard let position = find(cid).position else { return nil }
        return records[position]
    }

    mutating func store(_ record: ShardRecord) {
        let cid = record.description.cid
        let (slot, position) = find(cid)
        if let position {
            records[position] = record
        } else {
            slots.insert(Slot(hash: Self.hash(of: cid), position: UInt32(records.count)), at: slot)
            records.append(record)
        }
    }

    /// The last record fills the gap.
    mutating func remove(_ cid: CID) {
        let (slot, found) = find(cid)
        guard let position = found, let last = records.last else { return }
        let moved = find(last.description.cid).slot
        slots[moved].position = UInt32(position)
        slots.remove(at: slot)
        records[position] = last
        records.removeLast()
    }

    /// The slot of a record and its position, or the place for a new slot.
    private func find(_ cid: CID) -> (slot: Int, position: Int?) {
        let hash = Self.hash(of: cid)
        var slot = slots.partitionPoint { $0.hash < hash }
        while slot < slots.count, slots[slot].hash == hash {
            let position = Int(slots[slot].position)
            if records[position].description.cid == cid { return (slot, position) }
            slot += 1
        }
        return (slot, nil)
    }

    private static func hash(of cid: CID) -> UInt32 { UInt32(truncatingIfNeeded: cid.hashValue) }
}
