import Multiformats
import ShardPlanner

/// The nodes of cluster DAGs, which are not stored but derived from the shard lists.
extension PinsetState {
    /// The links of the top node or of a leaf of a pinned root's cluster DAG.
    package func links(ofClusterNode cid: CID) -> [CID]? {
        if let leaves = clusterDAGLeaves[cid] { return leaves }
        if rootsOfClusterDAG[cid] != nil { return links(ofLeaf: 0, in: cid) }
        // There is one leaf per 5,984 shards, so this search is short.
        for (dag, leaves) in clusterDAGLeaves {
            if let number = leaves.firstIndex(of: cid) { return links(ofLeaf: number, in: dag) }
        }
        return nil
    }

    mutating func indexLeaves(ofClusterDAG dag: CID) {
        guard let root = root(ofClusterDAG: dag), root.shardCount > ListNode.maximumLinks,
            clusterDAGLeaves[dag] == nil
        else { return }
        let stack = stacks[root.upload]
        let leaves = clusterLeaves(
            of: layers(of: root.upload), skipping: stack?.repeated ?? [:],
            after: stack?.fullLeaves ?? [])
        rootTable.setLeaves(leaves, ofClusterDAG: dag)
    }

    private func links(ofLeaf number: Int, in dag: CID) -> [CID] {
        guard let root = root(ofClusterDAG: dag) else { return [] }
        let width = ListNode.maximumLinks
        return shardCIDs(ofUpload: root.upload, from: number * width, limit: width)
    }

    private func root(ofClusterDAG dag: CID) -> RootRecord? {
        rootsOfClusterDAG[dag]?.first.flatMap { roots[$0] }
    }
}
