import Algorithms
import Multiformats
import ShardPlanner

/// The members and their disks, with the bytes that each holds. It applies no rules.
struct HolderTable: Sendable {
    fileprivate var records: [PeerID: PeerRecord] = [:]
    fileprivate var sortedIDs: [PeerID] = []
    private var changed: Set<PeerID> = []

    mutating func insert(_ record: PeerRecord) {
        precondition(records[record.peer] == nil, "a holder is inserted once")
        records[record.peer] = record
        sortedIDs.insert(record.peer, at: sortedIDs.partitioningIndex { $0 >= record.peer })
        changed.insert(record.peer)
    }

    mutating func remove(_ id: PeerID) {
        records[id] = nil
        sortedIDs.removeAll { $0 == id }
        changed.insert(id)
    }

    /// Changes anything but the counters.
    mutating func update(_ id: PeerID, _ change: (inout PeerRecord) -> Void) {
        modify(id) { record in
            let counters = record.counters
            change(&record)
            precondition(record.counters == counters, "only named operations change the counters")
        }
    }

    // MARK: Counters

    mutating func reserve(_ byteCount: Int, on ids: [PeerID]) {
        for id in ids { modify(id) { $0.reservedByteCount += byteCount } }
    }

    mutating func release(_ reservation: Reservation) {
        reserve(-reservation.byteCount, on: reservation.peers)
    }

    mutating func addCopy(_ copy: ShardCopy) { count(copy, times: 1) }

    mutating func removeCopy(_ copy: ShardCopy) { count(copy, times: -1) }

    mutating func addDrop(byteCount: Int, on id: PeerID) {
        modify(id) { $0.droppingByteCount += byteCount }
    }

    mutating func confirmDrop(byteCount: Int, on id: PeerID) {
        addDrop(byteCount: -byteCount, on: id)
    }

    /// Forgets its copies and drops. Its reservations stay.
    mutating func loseFiles(of id: PeerID) {
        modify(id) {
            $0.copiesByteCount = 0
            $0.copyCount = 0
            $0.droppingByteCount = 0
        }
    }

    private mutating func count(_ copy: ShardCopy, times: Int) {
        modify(copy.peer) {
            $0.copiesByteCount += times * copy.fileByteCount
            $0.copyCount += times
        }
    }

    private mutating func modify(_ id: PeerID, _ change: (inout PeerRecord) -> Void) {
        guard let index = records.index(forKey: id) else {
            preconditionFailure("peer \(id) is not a member")
        }
        change(&records.values[index])
        changed.insert(id)
    }

    // MARK: Rows

    func visit(_ rows: RowVisitor) {
        rows.visit(sortedIDs, changed: changed, RowKey.peer) { records[$0]?.rowValue }
    }

    mutating func forgetChanges() { changed = [] }

    mutating func restore(key: [UInt8], _ value: CBOR) throws(WireError) {
        let id = try RowKey.decodePeer(key)
        guard records[id] == nil else { throw .badValue(what: "peer row: two with one ID") }
        insert(try PeerRecord(id, rowValue: value))
    }

    var findings: [String] {
        records.keys.sorted() == sortedIDs ? [] : ["sorted peers differ from peers"]
    }
}

extension PeerRecord {
    fileprivate var counters: (Int, Int, Int, Int) {
        (copiesByteCount, copyCount, droppingByteCount, reservedByteCount)
    }
}

extension PinsetState {
    var peers: [PeerID: PeerRecord] { holderTable.records }
    /// Ascending.
    var sortedPeers: [PeerID] { holderTable.sortedIDs }
}
