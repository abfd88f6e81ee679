import Multiformats
import ShardPlanner

/// The files of a shard that a rebuild has found on the disks.
package struct FoundShard: Sendable {
    package struct Coding: Sendable {
        let code: FragmentCode
        let fragments: [ShardDescription]
        let receipts: [[Receipt]]

        /// Both lists have an entry for every fragment number.
        package init(code: FragmentCode, fragments: [ShardDescription], receipts: [[Receipt]]) {
            self.code = code
            self.fragments = fragments
            self.receipts = receipts
        }
    }

    package var replicas: [Receipt] = []
    package var codings: [Coding] = []
    /// What placed the files, if that is known.
    package var decision: KeptDecision?

    package init() {}

    var receipts: [Receipt] { replicas + codings.flatMap { $0.receipts.joined() } }
}

extension PinsetState {
    /// Appends a shard to an open upload with its files where they are, without a placement. This
    /// does not go through the log.
    ///
    /// - Parameter number: Of an entry that the shard replaces instead.
    package mutating func install(
        _ shard: ShardDescription, found: FoundShard, in id: UploadID, number: Int? = nil
    ) throws(Refusal) {
        let policy = try openRecord(id).options.policy
        let use = ShardUse(upload: id, number: number ?? manifests[id]?.entries.count ?? 0)
        try check(shard, reservedByteCount: .max, in: id)
        if shards[shard.cid] == nil {
            let decision =
                found.decision
                ?? KeptDecision(
                    logIndex: appliedIndex, logTime: logTime, upload: id, shardNumber: use.number,
                    shardByteCount: shard.fileByteCount, policy: policy, keeping: [], excluding: [],
                    chosen: Set(found.receipts.map(\.peer)).sorted(), counts: VerdictCounts(),
                    inputDigest: [], rulesVersion: rulesVersion)
            insertShard(shard, redundancy: policy.redundancy, decision: decision)
            _ = accept(found.replicas, of: shard.cid, keeping: found.replicas, decision: decision)
            for coding in found.codings {
                addCoding(
                    coding.code, fragments: coding.fragments, to: shard.cid, decision: decision)
                for (fragment, receipts) in zip(coding.fragments, coding.receipts) {
                    _ = accept(receipts, of: fragment.cid, keeping: receipts, decision: decision)
                }
            }
        }
        addUse(use, of: shard.cid)
        regroup()
    }
}
