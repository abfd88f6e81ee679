import Multiformats
import ShardPlanner

extension PinsetState {
    /// An unsigned receipt for the intact replicas and fragments that `peers` have of a root, in
    /// their data directories and on their disks that have no fault.
    ///
    /// - Returns: `nil` if the root is not pinned.
    package func receipt(of cid: CID, by peers: [PeerID], at index: LogIndex) -> RootReceipt? {
        guard let root = root(cid) else { return nil }
        let records = shards(ofUpload: root.upload)
        let held = Set(
            records.flatMap { files(of: $0) }.flatMap(\.copies).filter(\.isGood).map(\.peer))
        var disks = peers.indices.flatMap { signer in
            holders(of: peers[signer]).filter { $0.disk?.fault == nil && held.contains($0.peer) }
                .map { RootReceipt.Disk(id: $0.peer, signer: signer) }
        }
        if disks.allSatisfy({ $0.id == peers[$0.signer] }) { disks = [] }
        let listed = disks.isEmpty ? peers : disks.map(\.id)
        var receipt = RootReceipt(
            root: root.root, clusterDAG: root.clusterDAG, contentByteCount: root.contentByteCount,
            logIndex: index.rawValue, peers: peers,
            shards: records.map { receiptEntry(of: $0, by: listed) })
        receipt.disks = disks
        return receipt
    }

    private func receiptEntry(of shard: ShardRecord, by peers: [PeerID]) -> RootReceipt.Shard {
        func signers(_ file: ShardRecord) -> [Int] {
            peers.indices.filter { file.hasGoodCopy(on: peers[$0]) }
        }
        let description = shard.description
        var entry = RootReceipt.Shard(
            cid: description.cid, blockCount: description.blockCount,
            payloadByteCount: description.payloadByteCount,
            fileByteCount: description.fileByteCount, holders: signers(shard))
        entry.fragments = files(of: shard).compactMap { file in
            file.fragmentOf.map {
                RootReceipt.Fragment(
                    scheme: $0.scheme, number: $0.number, cid: file.description.cid,
                    fileByteCount: file.description.fileByteCount, holders: signers(file))
            }
        }
        return entry
    }
}
