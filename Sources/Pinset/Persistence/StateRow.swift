import Multiformats
import ShardPlanner

/// The kinds of rows a state is saved as. Numbers are never used again.
package enum StateTable: UInt8, CaseIterable, Sendable {
    case header = 0
    case peer = 1
    case upload = 2
    /// Key: upload ID and shard number.
    case uploadShard = 3
    /// Fragments have rows of their own only before cluster version 4.
    case shard = 4
    case root = 5
    /// Key: peer and shard.
    case drop = 6
    /// Key: log index.
    case request = 7
    /// Key: upload ID.
    case removedRoot = 8
    /// Key: digest of the token.
    case token = 9
    /// Key: upload ID of a layer or index that is not a flat layout, but that still references shards.
    case detached = 10
    /// Key: upload ID of the indexed layout.
    case index = 11
    /// Key: the ID, as eight bytes.
    case claim = 12
    case dataset = 13
    /// Key: the ID, as UTF-8.
    case owner = 14
    /// Key: the dataset's ID, then the name.
    case draft = 15
    /// Key: the number by which shard rows name a peer or disk, as four bytes.
    case holder = 16
    /// Key: the ID, as UTF-8.
    case importJob = 38
    /// Key: empty for the history of recoveries, or a dataset's ID for the end of its last draft.
    case recovery = 20

    /// Rows are ordered by the number of their table, and then by the bytes of their key. Digests
    /// and snapshots depend on this order, which is also that of the primary key in SQLite.
    static let inRowOrder = allCases.sorted { $0.rawValue < $1.rawValue }

    /// The name in snapshots.
    package var name: String { String(describing: self) }
}

/// One saved piece of a state.
package struct StateRow: Equatable, Sendable {
    package var table: StateTable
    package var key: [UInt8]
    /// Canonical DAG-CBOR.
    package var value: [UInt8]

    package init(table: StateTable, key: [UInt8], value: [UInt8]) {
        self.table = table
        self.key = key
        self.value = value
    }
}

/// What to save after a command.
package enum RowChange: Equatable, Sendable {
    case upsert(StateRow)
    /// The row may never have been saved.
    case delete(StateTable, key: [UInt8])
}

struct DropKey {
    var peer: PeerID
    var shard: CID
}

/// The changed rows that belong to no table type, in any order and some of them repeatedly.
struct DirtyRows: Sendable {
    var header = false
    var requests: [LogIndex] = []
    var recoveries = false
    var draftEnds: [DatasetID] = []
}

/// Keys as bytes, each table's in an order that sorts as its values do.
enum RowKey {
    static let header: [UInt8] = []

    /// The distinct keys in row order. Keys that are already in order need no further memory.
    static func ordered<Key>(_ keys: [Key], by bytes: (Key) -> [UInt8]) -> [Key] {
        guard keys.count > 1 else { return keys }
        var previous = bytes(keys[0])
        let isOrdered = keys.dropFirst().allSatisfy { key in
            let current = bytes(key)
            defer { previous = current }
            return previous.lexicographicallyPrecedes(current)
        }
        return isOrdered ? keys : orderedPositions(keys.map(bytes)).map { keys[$0] }
    }

    private static func orderedPositions(_ keys: [[UInt8]]) -> [Int] {
        let sorted = keys.indices.sorted { keys[$0].lexicographicallyPrecedes(keys[$1]) }
        return sorted.indices.filter { $0 == 0 || keys[sorted[$0]] != keys[sorted[$0 - 1]] }
            .map { sorted[$0] }
    }

    static func peer(_ peer: PeerID) -> [UInt8] { peer.publicKey }

    static func upload(_ id: UploadID) -> [UInt8] { id.bytes }

    static func entry(_ use: ShardUse) -> [UInt8] {
        use.upload.bytes + BigEndian.bytes(UInt32(use.number))
    }

    static func cid(_ cid: CID) -> [UInt8] { cid.bytes }

    static func drop(_ key: DropKey) -> [UInt8] { key.peer.publicKey + key.shard.bytes }

    static func claim(_ id: ClaimID) -> [UInt8] { BigEndian.bytes(UInt64(id.rawValue)) }

    static func dataset(_ id: DatasetID) -> [UInt8] { BigEndian.bytes(UInt64(id.rawValue)) }

    static func draft(_ id: DraftID) -> [UInt8] { dataset(id.dataset) + id.name.utf8 }

    static func recovery(_ id: DatasetID?) -> [UInt8] { id.map(dataset) ?? [] }

    static func text(_ id: String) -> [UInt8] { Array(id.utf8) }

    static func holder(_ number: Int) -> [UInt8] { BigEndian.bytes(UInt32(number)) }

    static func request(_ logIndex: LogIndex) -> [UInt8] { BigEndian.bytes(logIndex.rawValue) }

    static func decodeCID(_ key: [UInt8]) throws(WireError) -> CID {
        do {
            return try CID(bytes: key)
        } catch {
            throw .badValue(what: "row key: \(error)")
        }
    }

    static func decodePeer(_ key: [UInt8]) throws(WireError) -> PeerID {
        try PeerID(wire: .bytes(key))
    }

    static func decodeUpload(_ key: [UInt8]) throws(WireError) -> UploadID {
        try UploadID(wire: .bytes(key))
    }

    static func decodeEntry(_ key: [UInt8]) throws(WireError) -> ShardUse {
        guard key.count == 20 else { throw .badValue(what: "row key of an upload's shard") }
        let id = try decodeUpload(Array(key.prefix(16)))
        return ShardUse(upload: id, number: Int(BigEndian.word(key.suffix(4))))
    }

    static func decodeDrop(_ key: [UInt8]) throws(WireError) -> DropKey {
        guard key.count > 32 else { throw .badValue(what: "row key of a drop") }
        return DropKey(
            peer: try decodePeer(Array(key.prefix(32))),
            shard: try decodeCID(Array(key.dropFirst(32))))
    }

    static func decodeHolder(_ key: [UInt8]) throws(WireError) -> Int {
        guard key.count == 4 else { throw .badValue(what: "row key of a holder") }
        return Int(BigEndian.word(key))
    }

    static func decodeRequest(_ key: [UInt8]) throws(WireError) -> LogIndex {
        guard key.count == 8 else { throw .badValue(what: "row key of a request") }
        return LogIndex(rawValue: BigEndian.word(key))
    }
}

extension StateRow {
    /// The index up to which the state has applied the log; of a header's row.
    package func appliedIndex() throws(WireError) -> LogIndex {
        guard table == .header, let index = try Wire.decode(value)["applied"]?.unsignedValue else {
            throw .badValue(what: "header row.applied")
        }
        return LogIndex(rawValue: index)
    }
}
