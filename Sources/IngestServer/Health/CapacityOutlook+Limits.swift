import ClusterCore
import Multiformats
import PeerRuntime
import Pinset

extension CapacityOutlook {
    /// Adds the limits that the peers report themselves, because the state does not have them.
    ///
    /// - Parameter receiver: The peer that would receive the uploads.
    mutating func observe(_ statuses: [(peer: PeerID, disk: DiskStatus)], receiver: PeerID) {
        let holders = Dictionary(uniqueKeysWithValues: disks.map { ("\($0.peer)", $0.peer) })
        for (peer, status) in statuses {
            if peer == receiver, status.lacksSpool { peerWithoutSpool = peer }
            for (id, count) in status.freeInodeCounts ?? [:] {
                if let holder = holders[id] { freeInodeCounts[holder] = count }
            }
        }
    }
}

extension DiskStatus {
    /// Whether the data directory is too full to pass a shard on to disks or other peers.
    var lacksSpool: Bool { spoolByteCount.map { $0 < Spool.smallestByteCount } ?? false }
}
