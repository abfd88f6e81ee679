import Multiformats
import ShardPlanner

/// A new file for a misplaced shard. The file that it replaces, if any, then becomes surplus.
package struct Relocation: Equatable, Sendable {
    /// A shard or a fragment.
    package let shard: CID
    package let to: PeerID
    package let cause: PlacementCause
}

/// Moves files that lie outside their allocations, or share a host or zone without need.
extension PinsetState {
    /// The next files that each holder is to copy to a better place.
    ///
    /// - Parameter avoided: Targets that failed recently. They are chosen only if no other is as good.
    package func relocations(
        _ search: RepairSearch, avoiding avoided: Set<PeerID> = []
    ) -> [PeerID: [Relocation]] {
        let misplaced = irregularFiles(search, actor: copier) { file in
            isLasting(file.description.cid) && improvement(of: file, lost: search.lost) != nil
        }
        return misplaced.mapValues { files in
            files.compactMap { relocation(of: $0, lost: search.lost, avoiding: avoided) }
        }
    }

    /// Whether a file stays long enough to be worth moving. A resumable upload can take days, and must
    /// survive the loss of a server as a pin does.
    func isLasting(_ file: CID) -> Bool {
        isNeededByRoot(file)
            || uses(of: file).contains {
                uploads[$0.upload]?.lease != nil && uploads[$0.upload]?.isOpen == true
            }
    }

    private func relocation(
        of file: ShardRecord, lost: Set<PeerID>, avoiding avoided: Set<PeerID>
    ) -> Relocation? {
        guard let step = improvement(of: file, lost: lost) else { return nil }
        func rank(_ target: PeerID) -> (Int, Double) {
            (avoided.contains(target) ? 1 : 0, peers[target]?.fill ?? 1)
        }
        return step.targets.min { rank($0) < rank($1) }.map { target in
            Relocation(
                shard: file.description.cid, to: target,
                cause: PlacementCause(
                    step.isForAllocations ? .allocations : .spread,
                    from: holder(of: file, replacedBy: target)))
        }
    }

    /// The next step for a file's shard, if that step copies this file.
    private func improvement(
        of file: ShardRecord, lost: Set<PeerID>
    ) -> PlacementRule.Improvement? {
        guard let shard = shards[file.fragmentOf?.shard ?? file.description.cid],
            !shard.isConverting
                || file.fragmentOf?.scheme == shard.redundancy.scheme && awaitsSpread(shard),
            !isShort(file, among: peersThatCount(without: lost))
        else { return nil }
        let all = files(of: shard)
        // A holder that is down may return, and a pending drop changes the best step.
        let isWaiting = all.contains { other in
            other.copies.contains { peers[$0.peer]?.isUp == false && !lost.contains($0.peer) }
                || hasSurplus(other)
        }
        guard !isWaiting else { return nil }
        let form = all.filter { $0.fragmentOf?.scheme == file.fragmentOf?.scheme }
        let step = rule(for: file, counting: \.isReliable).improvement { number in
            guard var other = file.fragmentOf == nil ? file : form.dropFirst(number).first
            else { return [] }
            // A search probes a group with resized files.
            other.description.fileByteCount = file.description.fileByteCount
            return peersWithSpace(for: other).map(\.site)
        }
        return step?.number == file.fileNumber ? step : nil
    }
}
