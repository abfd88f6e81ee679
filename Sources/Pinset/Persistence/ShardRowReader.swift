import Multiformats

/// Restores a shard table from its rows, in any order.
struct ShardRowReader {
    /// A hash stands for the key, because a million CIDs would take 64 MB.
    private var packed: [(keyHash: Int, shard: PackedShard)] = []
    private var holders: [Int: PeerID] = [:]
    /// The rows with named fields. Their fragments are not attached yet.
    private var table = ShardTable()
    private var codings: [(shard: CID, codings: [ShardCoding])] = []
    private var hasNamedFields = false

    mutating func addShard(key: [UInt8], _ value: CBOR) throws(WireError) {
        let cid = try RowKey.decodeCID(key)
        if let bytes = value.bytesValue {
            return packed.append((cid.hashValue, PackedShard(bytes: bytes)))
        }
        var shard = try ShardRecord(rowValue: value)
        guard shard.description.cid == cid else { throw .badValue(what: "shard row") }
        if !shard.codings.isEmpty { codings.append((cid, shard.codings)) }
        shard.codings = []
        table[cid] = shard
        table.packIfLarge()
        hasNamedFields = true
    }

    mutating func addHolder(key: [UInt8], _ value: CBOR) throws(WireError) {
        holders[try RowKey.decodeHolder(key)] = try PeerID(wire: value)
    }

    consuming func finish(expectingPackedRows isPacked: Bool) throws(WireError) -> ShardTable {
        guard isPacked ? !hasNamedFields : packed.isEmpty && holders.isEmpty else {
            throw .badValue(what: "shard row of another cluster version")
        }
        guard isPacked else {
            try attachFragments()
            return table
        }
        var ids: [PeerID] = []
        for number in 0..<holders.count {
            guard let id = holders[number] else {
                throw .missingField(what: "state", field: "holder \(number)")
            }
            ids.append(id)
        }
        return try ShardTable(restoring: packed, holders: ids)
    }

    private mutating func attachFragments() throws(WireError) {
        let coded = Set(codings.map(\.shard))
        guard coded.count == codings.count else {
            throw .badValue(what: "shard row: two with one CID")
        }
        for (shard, own) in codings {
            for coding in own {
                for (number, cid) in coding.fragments.enumerated() {
                    guard var file = table[cid], file.fragmentOf == nil, !coded.contains(cid) else {
                        throw .missingField(what: "state", field: "fragment \(cid)")
                    }
                    file.fragmentOf = FragmentPosition(
                        shard: shard, code: coding.code, number: number)
                    table[cid] = file
                }
            }
            table[shard]?.codings = own
            table.packIfLarge()
        }
        table.pack()
    }
}
