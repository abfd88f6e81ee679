import Chunker
import Importer
import Multiformats

extension TreeReader {
    private static let sampleBlockLimit = 64

    /// The options that most likely produced a root: a profile, possibly with CID version 1, another
    /// hash function or stored modes and times.
    ///
    /// It samples the largest entries, because only they reveal the chunker and the layout.
    ///
    /// - Returns: `nil` if the sample contradicts every candidate.
    package func inferOptions(root: CID) async throws -> ImportOptions? {
        var sample: [Sample] = []
        var queue = [DagPBLink(cid: root, name: [], tsize: 0)]
        while sample.count < Self.sampleBlockLimit, let link = queue.popLast() {
            guard !link.cid.isIdentity else { return nil }
            guard link.cid.codec != .raw || link.tsize == 0 else {
                sample.append(Sample(link: link, node: nil))
                continue
            }
            let block = try await block(link.cid)
            // No profile produces a block that is not UnixFS.
            guard
                let node = try? block.withUnsafeBytes({ try UnixFSNode(cid: link.cid, block: $0) })
            else { return nil }
            sample.append(Sample(link: link, node: node))
            queue += node.isFile ? Array(node.links.prefix(1)) : node.links
            queue = queue.sorted { $0.tsize < $1.tsize }.suffix(Self.sampleBlockLimit)
        }
        var overrides = ImportOptions.Overrides()
        overrides.cidVersion = Int(root.version.rawValue)
        overrides.hash = root.hashFunction.name
        overrides.preserveMode = sample.contains { $0.node?.mode != nil }
        overrides.preserveMtime = sample.contains { $0.node?.mtime != nil }
        let profiles: [ImportProfile] =
            root.version == .v0 ? [.unixfsV0_2015] : [.unixfsV1_2025, .unixfsV0_2015]
        // Options that cannot be constructed, as for an unavailable hash function, are no candidate.
        return profiles.compactMap { try? ImportOptions(profile: $0, overrides: overrides) }
            .first { options in sample.allSatisfy { $0.agrees(with: options) } }
    }
}

private struct Sample {
    let link: DagPBLink
    /// `nil` for a raw leaf that was not read.
    let node: UnixFSNode?

    func agrees(with options: ImportOptions) -> Bool {
        guard link.cid.hashFunction == options.hashFunction, link.cid.version == options.cidVersion,
            case .size(let chunkByteCount) = options.chunker.kind
        else { return false }
        guard let node else { return options.rawLeaves && link.tsize <= chunkByteCount }
        switch node.type {
        case .hamtShard: return node.fanout == options.hamt.fanout
        case .directory:
            var totals = DirectoryTotals()
            for link in node.links {
                totals.add(DirectoryEntry(name: link.name, cid: link.cid, tsize: link.tsize))
            }
            let metadata = EntryMetadata(mode: node.mode, mtime: node.mtime)
            // Profiles have no limit on links, so this does not throw.
            return (try? totals.becomesHAMT(options, metadata: metadata, path: [])) == false
        case .file where !node.links.isEmpty:
            let sizes = node.blockByteCounts
            var full = chunkByteCount
            while full <= sizes[0] / options.maxFileLinks { full *= options.maxFileLinks }
            return (2...options.maxFileLinks).contains(sizes.count)
                && sizes.dropLast().allSatisfy { $0 == full }
        case .file, .raw:
            return (link.cid.codec == .raw) == options.rawLeaves
                && node.fileByteCount <= chunkByteCount
        case .symlink: return true
        case .metadata: return false
        }
    }
}
