import Multiformats
import ShardPlanner

/// The pinned and the restorable roots, with their indexes. It applies no rules.
struct RootTable: Sendable {
    fileprivate var pinned: [CID: RootRecord] = [:]
    fileprivate var removed: [UploadID: RemovedRoot] = [:]
    fileprivate var index = RootIndex()
    fileprivate var byClusterDAG: [CID: [CID]] = [:]
    fileprivate var leaves: [CID: [CID]] = [:]
    private var changedPins: [CID] = []
    private var changedRemovals: [UploadID] = []

    mutating func pin(_ root: RootRecord) {
        precondition(pinned[root.root] == nil, "a root is taken before it is pinned again")
        pinned[root.root] = root
        index.insert(root)
        byClusterDAG[root.clusterDAG] = ((byClusterDAG[root.clusterDAG] ?? []) + [root.root])
            .sorted()
        changedPins.append(root.root)
    }

    mutating func take(_ cid: CID) -> RootRecord? {
        guard let root = pinned.removeValue(forKey: cid) else { return nil }
        index.remove(root)
        byClusterDAG[root.clusterDAG]?.removeAll { $0 == cid }
        if byClusterDAG[root.clusterDAG]?.isEmpty == true {
            byClusterDAG[root.clusterDAG] = nil
            leaves[root.clusterDAG] = nil
        }
        changedPins.append(cid)
        return root
    }

    /// They stay for as long as a pinned root has this cluster DAG.
    mutating func setLeaves(_ cids: [CID], ofClusterDAG dag: CID) { leaves[dag] = cids }

    mutating func insertRemoved(_ root: RemovedRoot) {
        removed[root.record.upload] = root
        index.insert(root)
        changedRemovals.append(root.record.upload)
    }

    mutating func takeRemoved(_ upload: UploadID) -> RemovedRoot? {
        guard let root = removed.removeValue(forKey: upload) else { return nil }
        index.remove(root)
        changedRemovals.append(upload)
        return root
    }

    // MARK: Rows

    func visitPinned(_ rows: RowVisitor) {
        rows.visit(Array(index.all), changed: changedPins, RowKey.cid) { pinned[$0]?.rowValue }
    }

    func visitRemoved(_ rows: RowVisitor) {
        rows.visit(Array(removed.keys), changed: changedRemovals, RowKey.upload) {
            removed[$0]?.rowValue
        }
    }

    mutating func forgetChanges() {
        changedPins = []
        changedRemovals = []
    }

    mutating func restorePinned(key: [UInt8], _ value: CBOR) throws(WireError) {
        let cid = try RowKey.decodeCID(key)
        guard pinned[cid] == nil else { throw .badValue(what: "root row: two with one CID") }
        pin(try RootRecord(cid, rowValue: value))
    }

    mutating func restoreRemoved(key: [UInt8], _ value: CBOR) throws(WireError) {
        insertRemoved(try RemovedRoot(try RowKey.decodeUpload(key), rowValue: value))
    }

    var findings: [String] {
        let unlisted = pinned.values.filter {
            byClusterDAG[$0.clusterDAG]?.contains($0.root) != true
        }
        return unlisted.map { "root \($0.root) is not found by its cluster DAG" }
            + (pinned.keys.sorted() == Array(index.all) ? [] : ["sorted roots differ from roots"])
    }
}

extension PinsetState {
    var roots: [CID: RootRecord] { rootTable.pinned }
    /// Roots that can be restored, by their uploads: one CID may have been removed several times.
    var removedRoots: [UploadID: RemovedRoot] { rootTable.removed }
    var rootIndex: RootIndex { rootTable.index }
    /// The pinned roots of each cluster DAG, ascending.
    var rootsOfClusterDAG: [CID: [CID]] { rootTable.byClusterDAG }
    /// The leaf nodes, in order, of the cluster DAGs that have two levels.
    var clusterDAGLeaves: [CID: [CID]] { rootTable.leaves }
}
