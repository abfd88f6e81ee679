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
        let count = entries(ofClusterDAG: dag).count
        guard count > ListNode.maximumLinks, clusterDAGLeaves[dag] == nil else { return }
        // A single leaf cannot exceed the link limit, which is the only error.
        let leaves = (0...(count - 1) / ListNode.maximumLinks).compactMap { number in
            try? ListNode.root(of: links(ofLeaf: number, in: dag))
        }
        clusterDAGLeaves[dag] = leaves
    }

    private func links(ofLeaf number: Int, in dag: CID) -> [CID] {
        let rest = entries(ofClusterDAG: dag).dropFirst(number * ListNode.maximumLinks)
        return rest.prefix(ListNode.maximumLinks).compactMap(\.shard)
    }

    private func entries(ofClusterDAG dag: CID) -> [Manifest.Entry] {
        guard let cid = rootsOfClusterDAG[dag]?.first, let root = roots[cid] else { return [] }
        return manifests[root.upload]?.entries ?? []
    }
}
