import Multiformats
import ShardPlanner

/// The manifests of uploads, layers and indexes, and the stacks that list them. It applies no rules.
///
/// A manifest has a row of its own only while it is detached. Otherwise its upload, root or index
/// describes it, and only its entries are saved.
struct LayerTable: Sendable {
    fileprivate var manifests: [UploadID: Manifest] = [:]
    fileprivate var detached: Set<UploadID> = []
    fileprivate var stacks: [UploadID: LayerStack] = [:]
    fileprivate var indexes: [UploadID: IndexRecord] = [:]
    private var changedEntries: [ShardUse] = []
    private var changedDetached: [UploadID] = []
    private var changedIndexes: [UploadID] = []

    mutating func create(_ manifest: Manifest, as id: UploadID) {
        precondition(manifests[id] == nil && manifest.entries.isEmpty, "a manifest starts empty")
        manifests[id] = manifest
    }

    mutating func delete(_ id: UploadID) {
        precondition(manifests[id]?.entries.isEmpty != false, "its entries are removed first")
        manifests[id] = nil
        if detached.remove(id) != nil { changedDetached.append(id) }
    }

    // MARK: Entries

    mutating func setReservation(_ reservation: Reservation, at use: ShardUse) {
        set(.reserved(reservation), at: use)
    }

    mutating func addShard(_ shard: ShardDescription, at use: ShardUse) {
        set(.sealed(shard.cid), at: use)
        manifests[use.upload]?.count(shard, times: 1)
    }

    /// Takes a shard out of the totals. The caller then vacates or removes its entry.
    mutating func discount(_ shard: ShardDescription, in id: UploadID) {
        manifests[id]?.count(shard, times: -1)
    }

    mutating func vacate(_ use: ShardUse) { set(.vacant, at: use) }

    /// Removes the entries from number `count` on.
    ///
    /// - Returns: The reservations among them.
    mutating func truncate(_ id: UploadID, to count: Int) -> [Reservation] {
        var reservations: [Reservation] = []
        while let length = manifests[id]?.entries.count, length > count {
            if case .reserved(let one) = manifests[id]?.popLast() { reservations.append(one) }
            changedEntries.append(ShardUse(upload: id, number: length - 1))
        }
        return reservations
    }

    private mutating func set(_ entry: Manifest.Entry, at use: ShardUse) {
        manifests[use.upload]?.set(entry, at: use.number)
        changedEntries.append(use)
    }

    // MARK: Users

    mutating func assign(
        _ id: UploadID, to owner: Manifest.Owner, _ policy: AllocationPolicy,
        claimPolicies: [AllocationPolicy]
    ) {
        update(id) {
            $0.owner = owner
            $0.policy = policy
            $0.claimPolicies = claimPolicies
        }
    }

    mutating func setPolicy(_ policy: AllocationPolicy, of id: UploadID) {
        update(id) { $0.policy = policy }
    }

    mutating func setIndexRoot(_ root: CID, of id: UploadID) { update(id) { $0.indexRoot = root } }

    mutating func detach(_ id: UploadID) {
        detached.insert(id)
        changedDetached.append(id)
    }

    /// Saves or, for `nil`, deletes a stack. Its row is that of its root, draft or version.
    mutating func link(_ stack: LayerStack?, as id: UploadID) {
        if let old = stacks.removeValue(forKey: id) {
            for layer in old.layers { manifests[layer]?.stacks.remove(id, old.terms) }
        }
        guard let stack else { return }
        for layer in stack.layers { manifests[layer]?.stacks.insert(id, stack.terms) }
        stacks[id] = stack
    }

    mutating func setIndex(_ index: IndexRecord?, of layout: UploadID) {
        indexes[layout] = index
        changedIndexes.append(layout)
    }

    private mutating func update(_ id: UploadID, _ change: (inout Manifest) -> Void) {
        guard let index = manifests.index(forKey: id) else { return }
        change(&manifests.values[index])
        if detached.contains(id) { changedDetached.append(id) }
    }

    // MARK: Rows

    func visitEntries(_ rows: RowVisitor) {
        rows.visit(allUses, changed: changedEntries, RowKey.entry) { use in
            guard let entries = manifests[use.upload]?.entries, entries.indices.contains(use.number)
            else { return nil }
            return entries[use.number].rowValue
        }
    }

    private var allUses: [ShardUse] {
        manifests.keys.sorted().flatMap { id in
            (manifests[id]?.entries ?? []).indices.map { ShardUse(upload: id, number: $0) }
        }
    }

    func visitDetached(_ rows: RowVisitor) {
        rows.visit(detached.sorted(), changed: changedDetached, RowKey.upload) {
            manifests[$0]?.rowValue
        }
    }

    func visitIndexes(_ rows: RowVisitor) {
        rows.visit(indexes.keys.sorted(), changed: changedIndexes, RowKey.upload) {
            indexes[$0]?.rowValue
        }
    }

    mutating func forgetChanges() {
        changedEntries = []
        changedDetached = []
        changedIndexes = []
    }

    mutating func restoreDetached(key: [UInt8], _ value: CBOR) throws(WireError) {
        let id = try RowKey.decodeUpload(key)
        manifests[id] = try Manifest(rowValue: value)
        detached.insert(id)
    }

    mutating func restoreIndex(key: [UInt8], _ value: CBOR) throws(WireError) {
        indexes[try RowKey.decodeUpload(key)] = try IndexRecord(rowValue: value)
    }

    /// Gives an empty manifest its saved entries, in any order.
    ///
    /// - Parameter use: Records the use of a sealed shard, and describes it.
    mutating func restoreEntries(
        _ numbered: [(number: Int, entry: Manifest.Entry)], of id: UploadID,
        use: (CID, ShardUse) -> ShardDescription?
    ) throws(WireError) {
        guard var manifest = manifests[id] else {
            throw .badValue(what: "upload shard row without an upload")
        }
        manifest.reserveCapacity(numbered.count)
        for (number, saved) in numbered.sorted(by: { $0.number < $1.number }).enumerated() {
            guard saved.number == number else {
                throw .missingField(what: "upload \(id)", field: "shard \(number)")
            }
            manifest.set(saved.entry, at: number)
            guard case .sealed(let cid) = saved.entry else { continue }
            guard let shard = use(cid, ShardUse(upload: id, number: number)) else {
                throw .missingField(what: "state", field: "shard \(cid)")
            }
            manifest.count(shard, times: 1)
        }
        manifests[id] = manifest
    }
}

extension PinsetState {
    /// The shards of open uploads and of roots. Those of an ended upload go to its root, or away.
    var manifests: [UploadID: Manifest] { layerTable.manifests }
    /// Manifests that are kept as a layer or are being released.
    var detached: Set<UploadID> { layerTable.detached }
    var stacks: [UploadID: LayerStack] { layerTable.stacks }
    /// By the upload of the indexed layout.
    var indexes: [UploadID: IndexRecord] { layerTable.indexes }
}
