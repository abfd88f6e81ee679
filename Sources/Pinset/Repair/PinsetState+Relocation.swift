import Multiformats
import ShardPlanner

/// A new file for a misplaced shard. The file that it replaces, if any, then becomes surplus.
package struct Relocation: Equatable, Sendable {
    /// A shard or a fragment.
    package let shard: CID
    package let to: PeerID
    package let cause: PlacementCause
}

/// Moves files that lie outside their allocations, or whose shard could survive more failures.
extension PinsetState {
    /// A file to copy, and its equally good targets.
    typealias RelocationStep = (file: ShardRecord, improvement: PlacementRule.Improvement)

    /// The next file that each holder is to copy to a better place. It examines every misplaced
    /// shard, so a daemon uses a `RelocationScan` instead.
    package func relocations(_ search: RepairSearch) -> [PeerID: [Relocation]] {
        var scan = RelocationScan(examinationLimit: .max)
        return scan.next(search, avoiding: [], in: self).mapValues { [$0] }
    }

    /// Whether a file stays long enough to be worth moving. A resumable upload can take days, and must
    /// survive the loss of a server as a pin does.
    func isLasting(_ file: CID) -> Bool {
        isNeededByRoot(file)
            || uses(of: file).contains {
                uploads[$0.upload]?.lease != nil && uploads[$0.upload]?.isOpen == true
            }
    }

    /// - Parameter avoided: Targets that failed recently. They are chosen only if no other is as good.
    func relocation(taking step: RelocationStep, avoiding avoided: Set<PeerID>) -> Relocation? {
        func rank(_ target: PeerID) -> (Int, Double) {
            (avoided.contains(target) ? 1 : 0, peers[target]?.fill ?? 1)
        }
        return step.improvement.targets.min { rank($0) < rank($1) }.map { target in
            Relocation(
                shard: step.file.description.cid, to: target,
                cause: PlacementCause(
                    step.improvement.isForAllocations ? .allocations : .spread,
                    from: holder(of: step.file, replacedBy: target)))
        }
    }

    /// The next step for a shard, if a holder has space for it now.
    ///
    /// - Parameter files: The `files(of:)` the shard, which a search may have resized.
    func relocationStep(for files: [ShardRecord], lost: Set<PeerID>) -> RelocationStep? {
        // A holder that is down may return, and a pending drop changes the best step.
        let isWaiting = files.contains { file in
            file.copies.contains { peers[$0.peer]?.isUp == false && !lost.contains($0.peer) }
                || hasSurplus(file)
        }
        guard !isWaiting, let step = relocationStep(for: files, to: sitesWithSpace) else {
            return nil
        }
        // So does a missing file.
        let (code, counted) = (step.file.fragmentOf?.code, peersThatCount(without: lost))
        let form = files.filter { $0.fragmentOf?.code == code }
        return form.contains { isShort($0, among: counted) } ? nil : step
    }

    /// - Parameter eligible: The holders that can store a file.
    func relocationStep(for files: [ShardRecord], to eligible: (ShardRecord) -> [Site])
        -> RelocationStep?
    {
        let shard = files[0]
        let required = requiredForm(of: shard)
        let form = files.filter { required.includes($0.fragmentOf?.code) }
        guard let first = form.first, !shard.isConverting || awaitsSpread(shard),
            let improvement = rule(for: first, counting: \.isReliable)
                .improvement(among: { form.indices.contains($0) ? eligible(form[$0]) : [] })
        else { return nil }
        return (form[improvement.number], improvement)
    }

    private func sitesWithSpace(for file: ShardRecord) -> [Site] {
        peersWithSpace(for: file).map(\.site)
    }
}
