import Multiformats
import ShardPlanner

/// Uploads that reuse the shards of a base (RFC 0020).
extension PinsetState {
    /// Whether a client's open upload builds on this layout, draft write or layer.
    package func isBase(_ id: UploadID) -> Bool {
        openUploads.contains { open in
            guard let upload = uploadUnlessRead(open), upload.options.purpose == .content else {
                return false
            }
            return upload.options.base == id || upload.options.sources.contains(id)
                || upload.holds(id)
        }
    }

    func checkSources(_ sources: [UploadID]) throws(Refusal) {
        guard sources.count <= Self.sourceLimit, Set(sources).count == sources.count else {
            throw .badArgument("an upload has at most \(Self.sourceLimit) distinct sources")
        }
        for id in sources where !canBeBase(id) && stacks[id] == nil && manifests[id]?.owner != .base
        {
            throw .baseUnavailable(id)
        }
    }

    /// An open upload qualifies, so that the other roots of its CAR can share its shards.
    func canBeBase(_ id: UploadID) -> Bool {
        hasContent(of: id) || openUploads.contains(id) && uploads[id]?.options.purpose == .content
    }

    /// Whether a shard is readable and has no corrupt file. Otherwise an upload stores its blocks again.
    package func isReusable(_ shard: ShardRecord, offline: Set<PeerID>) -> Bool {
        strength(of: shard, offline: offline) > 0
            && files(of: shard).allSatisfy { $0.copies.allSatisfy(\.isGood) }
    }

    /// The shards that repair must strengthen before an upload can commit.
    package func shardCountBelowRedundancy(of id: UploadID) -> Int {
        guard let policy = manifests[id]?.combinedPolicy ?? holder(id)?.policy else { return 0 }
        var (required, ignored) = (policy.redundancy.awaitedStrength, Set<PeerID>())
        if policy.isEverywhere {
            // The same peers that receive the upload's new shards.
            let able = holders(allowedBy: policy.userAllocations).filter(\.isReliable)
            ignored = Set(sortedPeers).subtracting(able.map(\.peer))
            required = max(1, peerCount(of: able))
        }
        return samples(ofUpload: id).filter { strength(of: $0.shard, offline: ignored) < required }
            .reduce(0) { $0 + $1.count }
    }

    mutating func reuseShards(_ id: UploadID, from start: Int, _ cids: [CID]) throws(Refusal)
        -> Outcome
    {
        let upload = try openRecord(id)
        let options = upload.options
        guard options.reusesShards, options.purpose != .index else {
            throw .wrongPurpose(of: id)
        }
        guard start >= 0, cids.count <= Self.sliceLimit, Set(cids).count == cids.count else {
            throw .badArgument("a command reuses at most \(Self.sliceLimit) distinct shards")
        }
        // A resumed upload repeats its slices.
        if shards(ofUpload: id, from: start, limit: cids.count).map(\.description.cid) == cids {
            return .done
        }
        let count = manifests[id]?.entries.count ?? 0
        guard start <= count, shards(ofUpload: id, from: start).isEmpty else {
            throw .shardNumber(given: start, expected: count)
        }
        // The layouts of one compaction share its new shards, which are in no base.
        let layers = options.purpose == .compaction ? nil : Set(upload.heldLayers)
        var replaced = options.purpose == .compaction ? Set(options.sources) : []
        if options.purpose == .compaction, rules.salvagesLayouts, let base = options.base {
            replaced.insert(base)
        }
        for cid in cids { try checkReuse(of: cid, from: layers, replacing: replaced, by: id) }
        truncate(id, to: start)
        if upload.lease != nil, upload.lease?.firstReusedNumber == nil {
            uploadTable.update(id) { $0.lease?.firstReusedNumber = start }
        }
        for (offset, cid) in cids.enumerated() {
            addUse(ShardUse(upload: id, number: start + offset), of: cid)
        }
        return .done
    }

    /// - Parameter replaced: Layers whose successor must list even their unreadable shards.
    private func checkReuse(
        of cid: CID, from layers: Set<UploadID>?, replacing replaced: Set<UploadID>, by id: UploadID
    ) throws(Refusal) {
        guard let shard = shards[cid],
            strength(of: shard) > 0 || shard.uses.contains(where: { replaced.contains($0.upload) }),
            shard.uses.contains(where: { layers?.contains($0.upload) ?? true })
        else { throw .shardNotReusable(cid) }
        if let use = shard.uses.first(where: { $0.upload == id }) {
            throw .shardInUpload(cid, number: use.number)
        }
    }
}

extension UploadOptions {
    /// For an upload with the role `readHold`.
    package init(reading source: UploadID, on peer: PeerID) throws {
        self.init(
            name: "", policy: try AllocationPolicy(), shardLimitByteCount: nil, coordinator: peer)
        sources = [source]
        request = ClaimRequest()
        request?.isUnlisted = true
    }
}
