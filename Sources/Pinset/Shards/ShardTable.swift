import Multiformats
import ShardPlanner

/// Sealed shards and their fragments by CID, in no particular order (RFC 0032).
///
/// A shard has a number and one `PackedShard`, and a lookup unpacks the record that it asks for. A
/// command changes a record many times, so changed records stay unpacked until `pack`.
struct ShardTable: Sendable, Sequence {
    /// Local to one process, and reused after a deletion.
    typealias Number = UInt32

    private static let chunkLength = 1024
    private static let changeLimit = 4096

    private(set) var holders = HolderNumbers()
    /// In chunks, so that growth moves few of them.
    private var slots: [[Slot]] = []
    private var freeNumbers: [Number] = []
    /// Has an entry for each shard and each fragment.
    private var index = NumberIndex()
    /// Takes precedence over the slots. `nil` stands for a deletion.
    private var changes: [CID: ShardRecord?] = [:]

    var isPacked: Bool { changes.isEmpty }

    /// The CIDs of shards and fragments.
    var keys: [CID] {
        let table = packed
        return table.numbers.flatMap { table[$0].shard.cids }
    }

    /// A record must be stored under its own CID.
    subscript(cid: CID) -> ShardRecord? {
        get {
            if let changed = changes[cid] { return changed }
            return index.first(hash: cid.hashValue) { record(cid, in: $0) }
        }
        set { changes.updateValue(newValue, forKey: cid) }
    }

    /// The records that exist of a coding's fragments, by number.
    func fragments(of coding: ShardCoding) -> [ShardRecord] {
        guard isPacked, let first = coding.fragments.first else {
            return coding.fragments.compactMap { self[$0] }
        }
        let together = index.first(hash: first.hashValue) { number -> [ShardRecord]? in
            let records = self[number].shard.fragments(of: coding.code, holders: holders.ids)
            let isMatch = records.elementsEqual(coding.fragments) { $0.description.cid == $1 }
            return isMatch ? records : nil
        }
        return together ?? coding.fragments.compactMap { self[$0] }
    }

    func makeIterator() -> AnyIterator<(key: CID, value: ShardRecord)> {
        let table = packed
        var records = table.numbers.lazy.flatMap { table.files(of: $0) }.makeIterator()
        return AnyIterator { records.next().map { (key: $0.description.cid, value: $0) } }
    }

    /// Changes the uses of a shard without unpacking it.
    ///
    /// - Returns: `nil` if there is no such shard.
    @discardableResult
    mutating func updateUses(of cid: CID, _ change: (inout [ShardUse]) -> Void) -> ShardDescription?
    {
        if let changed = changes[cid] {
            guard var shard = changed else { return nil }
            change(&shard.uses)
            changes[cid] = shard
            return shard.description
        }
        guard let number = number(ofShard: cid) else { return nil }
        var uses = self[number].uses.all
        change(&uses)
        self[number].uses = Uses(uses)
        return description(of: number)
    }

    /// Clears the group of a shard that has one, without unpacking it.
    mutating func clearGroup(of cid: CID) -> Number? {
        guard let number = number(ofShard: cid) else { return nil }
        self[number].group = Slot.noGroup
        if changes[cid] != nil { changes[cid]??.group = nil }
        return number
    }

    // MARK: - By number, as of the last `pack`

    var numbers: [Number] {
        let count = slots.reduce(0) { $0 + $1.count }
        return (0..<Number(count)).filter { !self[$0].isFree }
    }

    /// `nil` for a fragment.
    func number(ofShard cid: CID) -> Number? {
        index.first(hash: cid.hashValue) { description(of: $0).cid == cid ? $0 : nil }
    }

    func packedShard(_ number: Number) -> PackedShard { self[number].shard }

    func description(of number: Number) -> ShardDescription { self[number].shard.description }

    func uses(of number: Number) -> [ShardUse] { self[number].uses.all }

    func group(of number: Number) -> PlacementIndex.GroupID? {
        self[number].group == Slot.noGroup ? nil : self[number].group
    }

    /// The table must be packed.
    mutating func setGroup(_ group: PlacementIndex.GroupID, of number: Number) {
        self[number].group = group
    }

    // MARK: - Packing

    /// Packs the changed records. Each fragment must be listed by its shard, and have a record.
    mutating func pack() {
        if isPacked { return }
        var affected: Set<CID> = []
        for (cid, record) in changes {
            if let record { affected.insert(record.fragmentOf?.shard ?? cid) }
            if let number = number(ofFile: cid) { affected.insert(description(of: number).cid) }
        }
        // This order decides the numbers of new holders, which are part of the replicated state.
        let updates = affected.sorted().map { (former: number(ofShard: $0), slot: makeSlot($0)) }
        for case (let number?, let slot) in updates {
            for cid in self[number].shard.cids { index.remove(number, hash: cid.hashValue) }
            if slot == nil {
                self[number] = Slot(shard: PackedShard(bytes: []))
                freeNumbers.append(number)
            }
        }
        for case (let former, let slot?) in updates {
            let number = former ?? freeNumbers.popLast() ?? append(slot)
            self[number] = slot
            for cid in slot.shard.cids { index.insert(number, hash: cid.hashValue) }
        }
        changes = [:]
    }

    /// Bounds the memory of a command that changes many shards. It has the precondition of `pack`.
    mutating func packIfLarge() {
        if changes.count >= Self.changeLimit { pack() }
    }

    /// Numbers the holders in an order that depends only on the records, and not on their history.
    mutating func renumberHolders() {
        pack()
        let former = holders.ids
        holders = HolderNumbers()
        let shards = numbers.map { (cid: description(of: $0).cid, number: $0) }
        for (cid, number) in shards.sorted(by: { $0.cid < $1.cid }) {
            let shard = self[number].shard
            let own = shard.record(cid, holders: former).map { [$0] } ?? []
            let repacked = PackedShard(own + shard.fragments(holders: former), holders: &holders)
            self[number].shard = repacked
        }
    }

    /// A table of saved rows.
    ///
    /// - Parameter ids: The holders by number.
    init(restoring shards: [(keyHash: Int, shard: PackedShard)], holders ids: [PeerID])
        throws(WireError)
    {
        for (number, id) in ids.enumerated() where holders.assign(id) != number {
            throw .badValue(what: "holder row: two with one ID")
        }
        for (keyHash, shard) in shards {
            let cids = try shard.validate(holders: ids)
            guard cids[0].hashValue == keyHash else { throw .badValue(what: "shard row") }
            let number = append(Slot(shard: shard))
            for cid in cids {
                let hash = cid.hashValue
                let isRepeated = index.first(hash: hash) { other -> Bool? in
                    let count = self[other].shard.cids.count { $0 == cid }
                    return count > (other == number ? 1 : 0) ? true : nil
                }
                guard isRepeated == nil else { throw .badValue(what: "shard row: \(cid) repeats") }
                index.insert(number, hash: hash)
            }
        }
    }

    init() {}

    private var packed: ShardTable {
        var table = self
        table.pack()
        return table
    }

    private subscript(number: Number) -> Slot {
        get { slots[Int(number) / Self.chunkLength][Int(number) % Self.chunkLength] }
        set { slots[Int(number) / Self.chunkLength][Int(number) % Self.chunkLength] = newValue }
    }

    private func number(ofFile cid: CID) -> Number? {
        index.first(hash: cid.hashValue) { self[$0].shard.cids.contains(cid) ? $0 : nil }
    }

    private func record(_ cid: CID, in number: Number) -> ShardRecord? {
        let slot = self[number]
        guard var record = slot.shard.record(cid, holders: holders.ids) else { return nil }
        if record.fragmentOf == nil {
            record.uses = slot.uses.all
            record.group = slot.group == Slot.noGroup ? nil : slot.group
        }
        return record
    }

    private func files(of number: Number) -> [ShardRecord] {
        let own = record(description(of: number).cid, in: number).map { [$0] } ?? []
        return own + self[number].shard.fragments(holders: holders.ids)
    }

    /// `nil` if the CID is no longer that of a shard.
    private mutating func makeSlot(_ cid: CID) -> Slot? {
        guard let shard = self[cid], shard.fragmentOf == nil else { return nil }
        var files = [shard]
        for coding in shard.codings {
            for (number, fragment) in coding.fragments.enumerated() {
                let position = FragmentPosition(shard: cid, code: coding.code, number: number)
                guard let file = self[fragment], file.fragmentOf == position else {
                    preconditionFailure("shard \(cid) lacks the record of fragment \(number)")
                }
                files.append(file)
            }
        }
        return Slot(
            shard: PackedShard(files, holders: &holders), group: shard.group ?? Slot.noGroup,
            uses: Uses(shard.uses))
    }

    private mutating func append(_ slot: Slot) -> Number {
        if slots.last?.count ?? Self.chunkLength == Self.chunkLength { slots.append([]) }
        let chunk = slots.count - 1
        // An array that doubles would end with space for more than a chunk.
        if chunk > 0 { slots[chunk].reserveCapacity(Self.chunkLength) }
        slots[chunk].append(slot)
        return Number(chunk * Self.chunkLength + slots[chunk].count - 1)
    }
}

private struct Slot: Sendable {
    /// Group IDs begin at 1. An optional would widen every slot.
    static let noGroup = 0

    var shard: PackedShard
    var group = Slot.noGroup
    var uses = Uses.several([])

    var isFree: Bool { shard.bytes.isEmpty }
}

/// Most shards have one use, which then needs no allocation.
private enum Uses: Sendable {
    case one(UploadID, number: UInt32)
    case several([ShardUse])

    init(_ uses: [ShardUse]) {
        self =
            uses.count == 1 ? .one(uses[0].upload, number: UInt32(uses[0].number)) : .several(uses)
    }

    var all: [ShardUse] {
        switch self {
        case .one(let upload, let number): [ShardUse(upload: upload, number: Int(number))]
        case .several(let uses): uses
        }
    }
}
