import Multiformats
import ShardPlanner

/// The sealed shards and their placement index. It applies no rules.
///
/// A shard leaves its group before it changes. The state derives its new placement when it calls
/// `takeUngrouped`, at the latest at the end of the command.
struct PlacedShards: Sendable {
    fileprivate var table = ShardTable()
    fileprivate var index = PlacementIndex()
    fileprivate var ungrouped: Set<CID> = []
    /// The fragments that the ungrouped shards had.
    private var ungroupedFragments: Set<CID> = []
    private var changed: [CID] = []
    /// How many of the table's holders have a row.
    private var savedHolderCount = 0

    init() {}

    /// Its shards have neither uses nor groups yet.
    init(restoring table: ShardTable) { self.table = table }

    mutating func insert(_ shard: ShardRecord) {
        noteChange(of: shard.description.cid)
        table[shard.description.cid] = shard
    }

    /// Does nothing to a shard that does not exist.
    mutating func update(_ cid: CID, _ change: (inout ShardRecord) -> Void) {
        noteChange(of: cid)
        guard var shard = table[cid] else { return }
        change(&shard)
        table[cid] = shard
    }

    /// The uses are not part of a shard's row.
    ///
    /// - Returns: `nil` if there is no such shard.
    @discardableResult
    mutating func updateUses(of cid: CID, _ change: (inout [ShardUse]) -> Void) -> ShardDescription?
    {
        ungroup(cid)
        return table.updateUses(of: cid, change)
    }

    mutating func delete(_ cid: CID) {
        noteChange(of: cid)
        table[cid] = nil
    }

    /// Has a shard saved and placed again, whether or not it changes.
    mutating func noteChange(of cid: CID) {
        ungroup(cid)
        if changed.last != cid { changed.append(cid) }
    }

    mutating func pack() { table.pack() }

    /// Bounds the memory of a command that changes many shards.
    mutating func packIfLarge() { table.packIfLarge() }

    /// Numbers the holders in an order that depends only on the records, which changes all rows.
    mutating func renumberHolders() {
        table.renumberHolders()
        savedHolderCount = 0
        changed += table.keys
    }

    // MARK: Placement

    mutating func setSites(_ sites: [Site], in domain: FailureDomain, rankedBy ranking: Ranking) {
        index.setSites(sites, in: domain, rankedBy: ranking)
    }

    /// Takes a shard out of its group. Call it when the terms of one of its users change.
    mutating func ungroup(_ cid: CID) {
        guard ungrouped.insert(cid).inserted, let shard = table[cid] else { return }
        if shard.group != nil, let number = table.clearGroup(of: cid) {
            index.remove(shard, number: number)
        }
        if let position = shard.fragmentOf { ungroup(position.shard) }
        for coding in shard.codings { ungroupedFragments.formUnion(coding.fragments) }
    }

    /// Packs the table.
    ///
    /// - Returns: The shards that need a group, and all files that may have changed.
    mutating func takeUngrouped() -> (numbers: [ShardTable.Number], files: Set<CID>) {
        table.pack()
        var files = exchange(&ungrouped, with: [])
        let numbers = files.compactMap(table.number(ofShard:))
        files.formUnion(exchange(&ungroupedFragments, with: []))
        return (numbers, files)
    }

    mutating func group(at placement: Placement, fileByteCount: Int) -> PlacementIndex.GroupID {
        index.group(at: placement, fileByteCount: fileByteCount)
    }

    /// Adds a shard of the packed table to the index.
    mutating func assign(
        _ shard: ShardDescription, number: ShardTable.Number, uses: [ShardUse],
        to group: PlacementIndex.GroupID
    ) {
        index.insert(shard, number: number, uses: uses, into: group)
        table.setGroup(group, of: number)
    }

    // MARK: Rows

    /// The table must be packed.
    ///
    /// - Parameter hasPackedRows: From cluster version 4, a row is a `PackedShard`. Before it, each
    ///   shard and each fragment has a row with named fields.
    func visitShards(_ rows: RowVisitor, hasPackedRows: Bool) {
        guard hasPackedRows else {
            return rows.visit(table.keys.sorted(), changed: changed, RowKey.cid) {
                table[$0]?.rowValue
            }
        }
        rows.visit(
            table.numbers.map { table.description(of: $0).cid }.sorted(),
            changed: changedPackedRows,
            RowKey.cid
        ) { table.number(ofShard: $0).map { .bytes(table.packedShard($0).bytes) } }
    }

    /// A fragment stays among them, so that a row which it had before is deleted.
    private var changedPackedRows: Set<CID> {
        let files = Set(changed)
        let fragments = files.filter { table.number(ofShard: $0) == nil }
        return files.union(fragments.compactMap { table[$0]?.fragmentOf?.shard })
    }

    /// The numbers by which packed rows name their holders.
    func visitHolders(_ rows: RowVisitor) {
        let ids = table.holders.ids
        rows.visit(
            Array(ids.indices), changed: ids.indices.dropFirst(savedHolderCount), RowKey.holder
        ) {
            ids[$0].wire
        }
    }

    mutating func forgetChanges() {
        changed = []
        savedHolderCount = table.holders.ids.count
    }
}

extension PinsetState {
    var shards: ShardTable { placedShards.table }
    var placements: PlacementIndex { placedShards.index }
    /// Shards that the current command has taken out of `placements`.
    var ungrouped: Set<CID> { placedShards.ungrouped }
}
