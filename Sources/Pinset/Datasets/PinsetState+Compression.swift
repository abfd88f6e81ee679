import Multiformats
import ShardPlanner

/// Decides which form shards should have (RFC 0039).
///
/// A shard changes its form only if everything that uses it asks for the other one, so the policy of
/// one dataset never changes the data of another.
extension PinsetState {
    /// A version follows its dataset, and a plain pin its own option.
    package func wantsCompression(_ claim: Claim) -> Bool {
        dataset(of: claim).map { $0.policy.compresses == true } ?? claim.options.compresses
    }

    /// Whether an upload repeats a plain pin in a form that the pin does not want, and changes
    /// nothing else about its shards. An upload cannot follow the pin, whose root it learns last.
    func keepsItsForm(_ pin: Claim, against upload: RootRecord) -> Bool {
        guard pin.version == nil, let previous = claim(pin.id)?.options else { return false }
        return pin.options.compresses != upload.options.compresses
            && pin.options.policy == previous.policy
            && pin.options.shardLimitByteCount == previous.shardLimitByteCount
    }

    /// Whether the shards of a root's layout should be compressed.
    ///
    /// - Returns: `nil` if its claims disagree, and for drafts and attributes, which keep their form.
    package func wantedCompression(ofLayout id: UploadID) -> Bool? {
        guard rules.compressesShards, let root = savedPin(using: id)?.record,
            let layout = root.layouts.first(where: { $0.upload == id })
        else { return nil }
        let own = Set((layout.claims?.users ?? []) + (layout.claims?.keepers ?? []))
        let elsewhere = Set(root.retained.flatMap { $0.claims?.users ?? [] })
        let users = claims(on: root.root).filter {
            own.contains($0.id) || id == root.upload && !elsewhere.contains($0.id)
        }
        return Self.consensus(users.lazy.map(wantsCompression))
    }

    /// The same for shards that exactly these layers and flat layouts use.
    package func wantedCompression(ofUsers layers: [UploadID]) -> Bool? {
        Self.consensus(layers.lazy.flatMap(holders(ofLayer:)).map(wantedCompression(ofLayout:)))
    }

    /// The layers of a layout that have shards in another form than its claims ask for.
    package func layersToConvert(ofLayout id: UploadID) -> [UploadID] {
        guard let wanted = wantedCompression(ofLayout: id) else { return [] }
        return layers(of: id).filter { layer in
            samples(ofUpload: layer).contains { $0.differs(fromCompressed: wanted) }
        }
    }

    /// The same for all layouts, ascending.
    package var layersToConvert: [UploadID] {
        let layouts = allRoots.flatMap(\.uploads) + removedRoots.values.flatMap(\.record.uploads)
        return Set(layouts.flatMap(layersToConvert(ofLayout:))).sorted()
    }

    /// The layers that are yet to be decompressed, for each dataset that has turned compression off.
    package var layersToDecompress: [[UploadID]] {
        catalog.datasets.values.filter { $0.policy.compresses == false }.map { dataset in
            let layouts = versions(of: dataset.id).compactMap { record(of: $0)?.upload }
            return Set(layouts.filter(hasCompressedShards).flatMap(layersToConvert(ofLayout:)))
                .sorted()
        }
    }

    /// The shards of a claim's layout that compaction has yet to compress or decompress.
    ///
    /// - Parameter condition: That of the claim's root.
    package func pendingCompressionCount(
        of claim: Claim, inLayout id: UploadID, given condition: RootCondition
    ) -> Int {
        let wanted = wantsCompression(claim)
        guard condition.compressedCount != (wanted ? condition.census.total : 0) else { return 0 }
        let others = shards(ofUpload: id).filter { $0.description.isCompressed != wanted }
        return Dictionary(grouping: others) { $0.uses.map(\.upload) }.reduce(0) { count, group in
            // Drafts and open uploads only delay a conversion.
            let layouts = group.key.flatMap(holders(ofLayer:)).filter { savedPin(using: $0) != nil }
            let isWanted = Self.consensus(layouts.lazy.map(wantedCompression(ofLayout:))) == wanted
            return count + (isWanted ? group.value.count : 0)
        }
    }

    package func hasCompressedShards(inLayout id: UploadID) -> Bool {
        samples(ofUpload: id).contains { $0.compressedCount > 0 }
    }

    /// What turning compression off adds to the quota of a dataset's owner, including the
    /// conversions of its other datasets that are still pending.
    package func charges(ofDecompressing dataset: Dataset) -> [String: Charge] {
        guard let owner = dataset.owner, dataset.policy.compresses == true else { return [:] }
        let plain = datasets(ofOwner: owner, limit: .max) { $0.policy.compresses == false }
        let layouts = (plain + [dataset]).flatMap { versions(of: $0.id) }
            .compactMap { record(of: $0)?.upload }
        let compressed = Set(layouts.flatMap(layers(of:))).filter(hasCompressedShards(inLayout:))
        let cids = Set(compressed.flatMap(shardCIDs(ofUpload:)))
        return [owner: Self.charge(ofDecompressing: cids.compactMap(shard))]
    }

    package static func charge(ofDecompressing shards: [ShardRecord]) -> Charge {
        shards.map(\.description).reduce(Charge()) {
            $0 + Charge(blockByteCount: max(0, $1.payloadByteCount - $1.storedByteCount))
        }
    }

    /// Stops at the first difference.
    private static func consensus(_ votes: some Sequence<Bool?>) -> Bool? {
        var result: Bool?
        for vote in votes {
            guard let vote, result ?? vote == vote else { return nil }
            result = vote
        }
        return result
    }
}

extension ShardSample {
    fileprivate func differs(fromCompressed wanted: Bool) -> Bool {
        compressedCount != (wanted ? count : 0)
    }
}
