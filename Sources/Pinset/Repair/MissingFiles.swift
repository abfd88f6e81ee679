import Multiformats
import ShardPlanner

/// The replicas and fragments that repair has to restore, or to move off a draining holder.
package struct MissingFiles: Equatable, Sendable {
    package var fileCount = 0
    package var byteCount = 0
    /// By the lost, draining or corrupt holder. The files of a removed holder have none.
    package var fileCounts: [PeerID: Int] = [:]

    package init() {}
}

extension PinsetState {
    /// Omits the shards that are unreadable without the `lost` holders.
    package func missingFiles(lost: Set<PeerID>) -> MissingFiles {
        let counted = peersThatCount(without: lost)
        var missing = MissingFiles()
        for group in groupsNeedingRepair(lost: lost) where group.placement.wantsRepair {
            let (shard, shardCount) = (sample(of: group), group.members.count)
            guard strength(of: shard, offline: lost) > 0 else { continue }
            let meanSize = group.total.fileByteCount / shardCount
            for file in files(of: shard) where isShort(file, among: counted) {
                let gone = file.copies.filter { !$0.isGood || !counted.contains($0.peer) }
                let lacking = wantedCount(of: file, among: counted) - file.copies.count + gone.count
                let size = file.fragmentOf?.code.layout(shardByteCount: meanSize).fileByteCount
                missing.fileCount += lacking * shardCount
                missing.byteCount &+= lacking &* shardCount &* (size ?? meanSize)
                for copy in gone { missing.fileCounts[copy.peer, default: 0] += shardCount }
            }
        }
        return missing
    }
}
