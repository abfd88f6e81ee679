import Multiformats
import ShardPlanner

/// The files on one peer, by kind.
package struct FileCounts: Equatable, Sendable {
    package var replicas = 0
    package var fragments = 0
    package var indexes = 0
    package var indexByteCount = 0
}

/// Space accounting per peer.
extension PinsetState {
    package func fileCounts(on peer: PeerID) -> FileCounts {
        placements.groups(on: peer).reduce(into: FileCounts()) { counts, group in
            let (placement, total) = (group.placement, group.total)
            for coding in placement.codings {
                counts.fragments +=
                    total.count * coding.fragments.joined().count { $0.peer == peer }
            }
            guard placement.replicas.contains(where: { $0.peer == peer }) else { return }
            if placement.kind == .data {
                counts.replicas += total.count
            } else {
                counts.indexes += total.count
                counts.indexByteCount += total.fileByteCount
            }
        }
    }
}
