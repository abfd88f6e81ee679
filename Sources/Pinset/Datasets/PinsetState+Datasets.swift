import Multiformats
import ShardPlanner

/// The commands that change a dataset as a whole, and its tags.
extension PinsetState {
    /// Datasets without a version keep their numbering and policy, up to this many for each owner.
    package static let emptyDatasetLimit = 10_000
    /// A name has at most 255 code points.
    static let nameByteLimit = 4 * 255

    func existingDataset(_ id: DatasetID) throws(Refusal) -> Dataset {
        guard let dataset = dataset(id) else { throw .catalog(.claimChanged) }
        return dataset
    }

    mutating func changeDataset(_ id: DatasetID, _ change: DatasetChange) throws(Refusal) {
        var dataset = try existingDataset(id)
        let versions = allVersions(of: id)
        var pin = change.pin
        (pin.name, pin.expiry, pin.origins) = (nil, nil, nil)
        for peer in pin.allocations ?? [] { try checkMember(peer) }
        let fallback = version(.latest, of: id)?.options.policy ?? .replicas(upTo: 1, on: [])
        dataset.isProvisional = false
        let policy = try pin.policy(
            replacing: fallback.with(
                dataset.policy.redundancy ?? fallback.redundancy, on: dataset.policy.allocations),
            in: self)
        if pin.setsRedundancy || pin.allocations != nil { try checkIsSatisfiable(policy) }
        if change.keepsRedundancy { try checkKeepsRedundancy(of: dataset, with: policy) }
        if pin.setsRedundancy { dataset.policy.redundancy = policy.redundancy }
        dataset.policy.allocations = policy.userAllocations
        dataset.policy.metadata = try pin.mergedMetadata(
            dataset.policy.metadata, countsOwner: false)
        if let limit = change.shardLimitByteCount { dataset.policy.shardLimitByteCount = limit }
        if let compresses = change.compresses { dataset.policy.compresses = compresses }
        if let retention = change.retention { dataset.policy.retention = retention }
        if let window = change.undoWindow { dataset.policy.undoWindow = window > 0 ? window : nil }
        if let delay = change.autoCommitDelay {
            dataset.policy.autoCommitDelay = delay > 0 ? delay : nil
        }
        if let duration = change.lockDuration {
            dataset.policy.lockDuration = duration > 0 ? duration : nil
        }
        func updated(_ own: AllocationPolicy) throws(Refusal) -> AllocationPolicy {
            let new = own.with(
                pin.setsRedundancy ? policy.redundancy : own.redundancy,
                on: pin.allocations ?? own.userAllocations)
            if new != own { try checkIsSatisfiable(new) }
            return new
        }
        var drafts = drafts(of: id)
        for index in drafts.indices {
            for (number, write) in drafts[index].writes.enumerated() {
                drafts[index].writes[number].policy = try updated(write.policy)
                drafts[index].writes[number].deferred = write.deferred?.overridden(by: change)
            }
        }

        var changed: [Claim] = []
        for original in versions {
            var claim = original
            claim.options.policy = try updated(claim.options.policy)
            claim.options.metadata = try pin.mergedMetadata(
                claim.options.metadata, countsOwner: false)
            try checkLock(of: original, allows: claim.options)
            if change.keepsRedundancy {
                try checkKeepsRedundancy(of: original, with: claim.options.policy)
            }
            if claim != original { changed.append(claim) }
        }
        save(dataset)
        for claim in changed { catalog.save(claim) }
        for draft in drafts { save(draft) }
        noteChange(of: id)
        settle(changed)
    }

    mutating func createDataset(named name: String, owner: String?) throws(Refusal) {
        guard !name.isEmpty else { throw .catalog(.needsName) }
        guard name.utf8.count <= Self.nameByteLimit else {
            throw .catalog(
                .tooLong(field: "name", byteCount: name.utf8.count, limit: Self.nameByteLimit))
        }
        var dataset = datasetToWrite(named: name, owner: owner)
        if rules.limitsDatasetsByOwner, catalog.datasets[dataset.id] == nil,
            catalog.emptyByOwner[owner ?? Self.noOwner]?.count ?? 0 >= Self.emptyDatasetLimit
        {
            throw .catalog(.tooManyEmptyDatasets)
        }
        dataset.isProvisional = false
        save(dataset)
        settle([])
    }

    /// Deletes an empty dataset with its internal drafts.
    mutating func deleteDataset(_ id: DatasetID) {
        for var draft in drafts(of: id) {
            draft.writes = []
            save(draft)
        }
        catalog.delete(id)
    }

    /// Renames or transfers a dataset. An empty dataset with that name and owner is deleted.
    mutating func move(_ original: Dataset, toName name: String, owner: String?) throws(Refusal) {
        guard !name.isEmpty else { throw .catalog(.needsName) }
        if let other = dataset(named: name, owner: owner), other.id != original.id {
            guard
                rules.limitsDatasetsByOwner
                    ? catalog.holdsNoData(other.id) : catalog.isEmpty(other.id)
            else { throw .catalog(.nameTaken(name)) }
            deleteDataset(other.id)
        }
        relabel(original, name: name, owner: owner)
    }

    /// The name must be free for the owner.
    mutating func relabel(_ original: Dataset, name: String, owner: String?) {
        var dataset = original
        (dataset.name, dataset.owner) = (name, owner)
        catalog.save(dataset)
        let versions = allVersions(of: dataset.id)
        for var claim in versions {
            claim.options.name = name
            claim.options.owner = owner
            catalog.save(claim)
        }
        for draft in drafts(of: dataset.id) { save(draft) }
        settle(versions)
    }

    mutating func removeDataset(
        _ id: DatasetID, until end: LogTime?
    ) throws(Refusal) -> UnpinnedRoots {
        var dataset = try existingDataset(id)
        // A draft has no undo window.
        if let draft = drafts(of: id).first(where: { !$0.isInternal }) {
            throw .catalog(.hasDraft(dataset: dataset.name, draft: draft.id.name))
        }
        let released = try remove(allVersions(of: id), until: end)
        dataset.isRemoved = true
        if catalog.isEmpty(id) { deleteDataset(id) } else { catalog.save(dataset) }
        return released
    }

    mutating func addTag(_ tag: String, to id: ClaimID) throws(Refusal) {
        guard VersionTag.isValid(tag) else {
            throw .catalog(.invalidTag(String(tag.unicodeScalars.prefix(2 * VersionTag.byteLimit))))
        }
        guard var claim = claim(id), claim.isLive else { throw .catalog(.claimChanged) }
        guard let own = claim.version else { throw .catalog(.needsName) }
        if let holder = version(.tag(tag), of: own.dataset) {
            if holder.id == id { return }
            throw .catalog(.tagExists(tag: tag, reference: holder.reference))
        }
        guard own.tags.count < VersionTag.countLimit else {
            throw .catalog(.tooManyTags(reference: claim.reference))
        }
        claim.version?.tags = (own.tags + [tag]).sorted()
        claim.options.expireAt = nil
        catalog.save(claim)
        settle([claim])
    }

    mutating func removeTag(_ tag: String, from id: DatasetID) throws(Refusal) {
        guard var claim = version(.tag(tag), of: id) else {
            throw .catalog(.unknownTag(String(tag.unicodeScalars.prefix(2 * VersionTag.byteLimit))))
        }
        claim.version?.tags.removeAll { $0 == tag }
        catalog.save(claim)
        settle([claim])
    }

    /// Must follow every change to claims: updates their roots and deletes unneeded datasets.
    ///
    /// - Parameter claims: As they were before the change.
    /// - Returns: What was released with the roots that lost their last claim.
    @discardableResult
    mutating func settle(_ claims: [Claim]) -> UnpinnedRoots {
        for id in Set(claims.compactMap(\.version?.dataset)).sorted() {
            if dataset(id)?.isRemoved == true, catalog.isEmpty(id) { deleteDataset(id) }
            noteNewestVersion(of: id, afterChanging: claims)
            noteChange(of: id)
            updateDraftPolicies(of: id)
        }
        if rules.limitsDatasetsByOwner {
            for owner in Set(claims.map { $0.owner ?? Self.noOwner }).sorted() {
                forgetSurplusDatasets(of: owner)
            }
        }
        while !rules.limitsDatasetsByOwner, catalog.emptyDatasets.count > Self.emptyDatasetLimit,
            let oldest = catalog.emptyDatasets.first
        {
            deleteDataset(oldest)
        }
        return release(Set(claims.map(\.root)).sorted().compactMap { updateRoot($0) })
    }

    /// Deletes an owner's oldest empty datasets beyond the limit.
    private mutating func forgetSurplusDatasets(of owner: String) {
        while catalog.emptyByOwner[owner]?.count ?? 0 > Self.emptyDatasetLimit,
            let oldest = catalog.emptyByOwner[owner]?.first(where: catalog.holdsNoData)
        {
            deleteDataset(oldest)
        }
    }

    /// Reports a dataset's change as one of its newest version, whose root record describes it.
    mutating func noteChange(of id: DatasetID) {
        effects.changes.drafts.formUnion(drafts(of: id).map(\.id))
        guard let claim = version(.latest, of: id, in: .pinnedOrRemoved),
            let record = storedRoot(claim.root)
        else { return }
        effects.changes.add(record)
    }
}
