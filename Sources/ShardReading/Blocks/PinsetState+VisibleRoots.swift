import Multiformats
import Pinset

/// The roots that a token which is restricted to datasets may read.
extension PinsetState {
    /// Whether the token may see a live or restorable claim on a root.
    package func maySee(root cid: CID, with token: TokenRecord) -> Bool {
        visibleRoot(cid, for: token) != nil
    }

    func visibleRoot(_ cid: CID, for token: TokenRecord) -> RootRecord? {
        guard let record = root(cid) ?? storedRoot(cid),
            claims(on: record.root).contains(where: { token.maySee($0.options) })
        else { return nil }
        return record
    }

    /// Whether a token that may see a layout's root may also see all that its indexes list.
    ///
    /// The unreachable blocks of a CAR may have come with another dataset, and the layers of a
    /// stack hold earlier versions of the dataset that created it, including deleted ones.
    package func maySeeIndexedBlocks(of layout: ShardLayout, with token: TokenRecord) -> Bool {
        guard layout.hasOnlyReachableBlocks else { return false }
        guard !layout.layers.isEmpty else { return true }
        guard !token.isRestricted, let lineage = layout.lineage.flatMap({ dataset($0) }) else {
            return false
        }
        return token.maySee(name: lineage.name, owner: lineage.owner)
    }

    /// The newest version of each visible dataset, then the second newest of each, and so on.
    /// A dataset's restorable versions follow its live ones.
    func newestRoots(visibleTo token: TokenRecord, limit: Int) -> [CID] {
        let visible = datasets(limit: limit) { dataset in
            let count = versionCount(of: dataset.id)
            return count.live + count.removed > 0
                && token.maySee(name: dataset.name, owner: dataset.owner)
        }
        let depth = limit / max(1, visible.count)
        let histories = visible.map { dataset -> [Claim] in
            let live = versions(of: dataset.id, limit: depth)
            return live + versions(of: dataset.id, removed: true, limit: depth - live.count)
        }
        return (0..<depth).flatMap { age in histories.compactMap { $0.dropFirst(age).first?.root } }
    }
}
