import Multiformats
import ShardPlanner

/// Converts the state of cluster version 2 into that of version 3. No shard is rewritten.
extension PinsetState {
    mutating func migrateToVersion3() {
        joinTokensWithEqualNames()
        let pins = savedPins
        for pin in pins {
            if pin.removedUntil == nil { _ = take(pin.record.root) }
            _ = takeRemoved(pin.record.upload)
        }
        adopt(pins)
        for upload in clientUploads(where: { $0.owner != $0.owner.map(currentOwner) }) {
            if let old = upload.options.owner { transferUploads(of: old, to: currentOwner(old)) }
        }
        applyAllocationsToCodedShards()
    }

    /// Stores pins that have no claims, each with a new one. Versions are numbered in their order.
    ///
    /// The layouts of several pins of one root are joined. None is released here, so that the
    /// usual verification precedes that.
    mutating func adopt(_ pins: [SavedPin]) {
        var records: [CID: RootRecord] = [:]
        let ordered = pins.sorted {
            (VersionKey($0.record), $0.record.upload) > (VersionKey($1.record), $1.record.upload)
        }
        // Version 2 restores one pin at a time, the one whose undo window ends last.
        let ends = pins.compactMap { pin in
            pin.removedUntil.map { Deadline(time: $0, key: pin.record.upload) }
        }
        let removals = ends.sorted().enumerated().map { ($1.key, LogIndex(rawValue: UInt64($0))) }
        let removalIndexes = Dictionary(removals, uniquingKeysWith: max)
        for pin in ordered {
            var keepers: [ClaimID] = []
            if pin.record.isShared, pin.removedUntil == nil {
                keepers.append(saveClaimOfOtherTokens(on: pin))
            }
            keepers.append(save(claimFor: pin, removalIndex: removalIndexes[pin.record.upload]))
            var record = pin.record
            let layouts = record.layouts.map { original in
                var layout = original
                layout.claims = LayoutClaims(keepers: keepers)
                return layout
            }
            (record.layout, record.retained) = (layouts[0], Array(layouts.dropFirst()))
            if let other = records[record.root] ?? storedRoot(record.root) {
                let isCurrent = pin.removedUntil == nil
                let joined = isCurrent ? record.retained + other.layouts : other.retained + layouts
                record = isCurrent ? record : other
                record.retained = joined
            }
            records[record.root] = record
        }
        for (cid, var record) in records.sorted(by: { $0.key < $1.key }) {
            let claims = claims(on: cid)
            record.summarize(claims)
            for upload in self.removals(of: cid) { _ = takeRemoved(upload) }
            if !claims.contains(where: \.isLive), let end = claims.compactMap(\.deadline).max() {
                insertRemoved(RemovedRoot(record: record, end: end))
            } else {
                setPin(record)
            }
        }
    }

    private mutating func save(claimFor pin: SavedPin, removalIndex: LogIndex?) -> ClaimID {
        var claim = Claim(ClaimID(rawValue: catalog.lastID + 1), for: pin)
        claim.options.owner = pin.record.owner.map(currentOwner)
        if let end = pin.removedUntil, let removalIndex {
            claim.removal = Claim.Removal(until: end, index: removalIndex)
        }
        var plan = PlannedClaim(claim: claim, isNew: true)
        // Only a requested number can be refused.
        if !claim.options.name.isEmpty, let version = try? planVersion(claim, number: nil) {
            plan = version
            if claim.isLive || plan.dataset.map({ versionCount(of: $0.id).live }) == 0 {
                plan.dataset?.policy = DatasetPolicy(continuing: claim.options)
            }
        }
        save(plan)
        return claim.id
    }

    /// Version 2 did not record which other tokens added a root. A plain pin without an owner stands
    /// for them, so that only an admin can remove or weaken what they rely on.
    private mutating func saveClaimOfOtherTokens(on pin: SavedPin) -> ClaimID {
        var claim = Claim(ClaimID(rawValue: catalog.lastID + 1), for: pin)
        (claim.options.name, claim.options.origins, claim.options.metadata) = (
            "", [], PinMetadata()
        )
        claim.author = nil
        catalog.save(claim)
        return claim.id
    }

    /// The owner takes the ID of a valid token if there is one, and the sum of the valid tokens'
    /// quotas, so that programs that use them notice no change.
    private mutating func joinTokensWithEqualNames() {
        let named = Dictionary(grouping: tokens.values.filter { !$0.name.isEmpty }) { $0.name }
        for (name, group) in named {
            let all = group.sorted { $0.id < $1.id }
            let valid = all.filter { $0.isValid(at: logTime) }
            let current = valid.isEmpty ? all : valid
            let quotas = current.compactMap(\.quotaByteCount)
            // Canonically equivalent names are equal, but differ in their bytes.
            let spelling = current.first?.name ?? name
            let owner = OwnerRecord(
                id: current[0].id, name: spelling, tokens: all.map(\.id),
                quotaByteCount: quotas.count == current.count
                    ? quotas.reduce(into: 0) { $0.addClamping($1) } : nil)
            for token in all { add(token: token.id, to: owner) }
        }
    }

    private mutating func applyAllocationsToCodedShards() {
        let restricted = placements.groups {
            $0.redundancy.scheme != nil && $0.demands.contains { !$0.allowed.isEmpty }
        }
        // Uploads that need no repair, and manifests that are being released, state no demand.
        let others = openUploads.union(detached).flatMap { shardCIDs(ofUpload: $0) }
        for cid in Set(restricted.flatMap(cids(in:)) + others).sorted() {
            updateRedundancy(of: cid)
        }
    }
}
