import Multiformats

/// Finds the inherited leaves that received blocks link to, by merging two sorted files (RFC 0043).
///
/// A raw block is a leaf, and so is any in a shard of leaves. Its link gives its length, which must be
/// the stored one. If the digest index cannot confirm that, the shard's total must match too. Any other
/// block takes a scan of its shard.
struct LeafJoin {
    /// What happens to all links to one block.
    private enum Outcome {
        case adopted
        /// The completeness check follows the links.
        case kept
        /// The second pass decides, when the totals of the shards are known.
        case postponed
    }

    /// A link, and the sections with its key if it is the first one to its target.
    private typealias Match = (link: ReceivedLinks.Link, sections: [InheritedSections.Section]?)

    private static let batchLinkCount = 1024

    let links: ReceivedLinks
    let inherited: InheritedBlocks
    /// Whether every link to the inherited blocks is among `links`.
    let trustsLinks: Bool
    /// Tells for each block whether the upload still lacks it. The blocks ascend by key.
    let areMissing: ([CID]) async throws -> [Bool]
    let adopt: (CID, InheritedBlocks.Block) throws -> Void
    let report: (_ doneCount: Int, _ linkCount: Int) -> Void

    func run() async throws {
        var totals = inherited.taken
        try await join { link, sections in
            let stated = inherited.stated(by: link, among: sections)
            if let extent = stated?.extent { totals[extent.shard].add(extent.byteCount) }
            if trustsLinks, let stated, !inherited.confirmsLength(of: stated, linkedAs: link.target)
            {
                return .postponed
            }
            return try await settle(link, sections, proven: trustsLinks ? stated : nil)
        }
        guard links.count > 0 else { return }
        try await join { link, sections in
            let proven = inherited.stated(by: link, among: sections).flatMap {
                totals[$0.extent.shard] == inherited.total(ofShard: $0.extent.shard) ? $0 : nil
            }
            return try await settle(link, sections, proven: proven)
        }
    }

    /// - Parameter decide: Takes the first link to each missing block that an inherited shard lists.
    private func join(
        _ decide: (ReceivedLinks.Link, [InheritedSections.Section]) async throws -> Outcome
    ) async throws {
        let linkCount = links.count
        let sorted = try links.takeSorted()
        var cursor = try inherited.sections.makeCursor()
        var previous: ReceivedLinks.Link?
        var outcome = Outcome.kept
        for doneCount in stride(from: 0, to: linkCount, by: Self.batchLinkCount) {
            report(doneCount, linkCount)
            var batch: [Match] = []
            while batch.count < Self.batchLinkCount, let link = try sorted.next() {
                let isFirst = previous?.hasSameTarget(as: link) != true
                batch.append((link, isFirst ? try cursor.sections(with: link.key) : nil))
                previous = link
            }
            let listed = batch.filter { $0.sections?.isEmpty == false }.map(\.link.target)
            var flags = try await areMissing(listed)[...]
            for (link, sections) in batch {
                if let sections {
                    let isWanted = !sections.isEmpty && flags.popFirst() == true
                    outcome = isWanted ? try await decide(link, sections) : .kept
                }
                try apply(outcome, to: link)
            }
            // The merge blocks its thread, which other tasks may be waiting for.
            await Task.yield()
        }
    }

    private func apply(_ outcome: Outcome, to link: ReceivedLinks.Link) throws {
        switch outcome {
        case .adopted: break
        case .kept: try links.keep(link)
        case .postponed: try links.add(link)
        }
    }

    private func settle(
        _ link: ReceivedLinks.Link, _ sections: [InheritedSections.Section],
        proven: InheritedBlocks.Block?
    ) async throws -> Outcome {
        let cid = link.target
        guard cid.codec == .raw || cid.codec == .dagPB else { return .kept }
        var leaf = proven
        if leaf == nil, let block = try await inherited.verified(cid, among: sections), block.isLeaf
        {
            leaf = block
        }
        guard let leaf else { return .kept }
        inherited.noteOmittedLeaf(cid, among: sections)
        try adopt(cid, leaf)
        return .adopted
    }
}
