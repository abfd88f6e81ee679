import Multiformats
import ShardPlanner

/// The rows that an add writes, validated but not yet saved.
struct PlannedClaim {
    var claim: Claim
    var dataset: Dataset?
    var isNew: Bool
    /// The upload with the new nodes of its attributes, if there is one.
    var attributeUploads: [SealedUpload] = []
}

/// Turns an add into a new version, a new plain pin, or a change to the claim that it repeats.
extension PinsetState {
    /// The claim that an add of this root with these options would change instead of creating one.
    package func repeatedClaim(on root: CID, by options: UploadOptions) -> Claim? {
        let owner = options.owner.map(currentOwner)
        guard !options.name.isEmpty else {
            return representativeClaims(on: root).first {
                $0.isLive && $0.version == nil && $0.owner == owner
            }
        }
        guard options.request?.isNewVersion != true, let id = dataset(writtenWith: options)?.id
        else { return nil }
        let selector = options.request?.number.map(VersionSelector.number) ?? .latest
        guard let claim = version(selector, of: id), claim.root == root else { return nil }
        // Retention keeps a batch as a whole, so each of its roots needs a version in it.
        let batch = options.request?.batch
        return batch == nil || batch == claim.version?.batch ? claim : nil
    }

    /// Checks the conditions of an add that do not depend on its root.
    package func checkRequest(of options: UploadOptions) throws(Refusal) {
        guard let request = options.request else { return }
        try request.validate()
        guard !options.name.isEmpty else {
            if request.expectedVersion == nil, request.number == nil, request.message.isEmpty,
                request.draft == nil
            {
                return
            }
            throw .catalog(.needsName)
        }
        let dataset = dataset(writtenWith: options)
        guard dataset != nil || request.dataset == nil else {
            throw .catalog(.datasetGone(options.name))
        }
        if request.keepsNamesUnique, request.dataset == nil {
            try checkMayWrite(toName: options.name, owner: options.owner.map(currentOwner))
        }
        guard let expected = request.expectedVersion else { return }
        let newest = dataset.flatMap { version(.latest, of: $0.id) }?.version?.number ?? 0
        guard newest == expected else {
            throw .catalog(
                .versionConflict(dataset: options.name, expected: expected, newest: newest))
        }
        if mustYield(options) { throw .catalog(.editInProgress) }
    }

    mutating func claimRoot(
        _ cid: CID, _ options: UploadOptions, intent: AddIntent, attributes: AttributeChange? = nil
    ) throws(Refusal) -> ClaimResult {
        guard let root = roots[cid] else { throw .notPinned(cid) }
        var plan = try planClaim(on: cid, options, intent: intent)
        if plan.isNew {
            try checkIsSatisfiable(plan.claim.options.policy)
            plan.claim.content = ownContent(of: plan.claim) ?? root.content
        }
        try attach(attributes, to: &plan)
        complete(plan.attributeUploads, withAttributesOf: plan.claim)
        let result = save(plan)
        updateRoot(cid)
        return result
    }

    /// - Parameter intent: `nil` for a version 1 command, whose factors can only add redundancy.
    func planClaim(
        on root: CID, _ given: UploadOptions, intent: AddIntent?
    ) throws(Refusal) -> PlannedClaim {
        try checkRequest(of: given)
        let request = given.request ?? ClaimRequest()
        var options = bindingDataset(given).pinned(at: logTime)
        options.owner = given.owner.map(currentOwner)
        options.purpose = .content
        options.expectedByteCount = nil
        var plan: PlannedClaim
        if let claim = repeatedClaim(on: root, by: given) {
            plan = try planRepetition(of: claim, adding: options, request, intent: intent)
        } else {
            let id = ClaimID(rawValue: catalog.lastID + 1)
            let claim = Claim(
                id: id, root: root, options: options,
                createdAt: min(request.createdAt ?? logTime, logTime), author: request.author,
                rank: id.rawValue)
            plan = PlannedClaim(claim: claim, isNew: true)
            if !options.name.isEmpty {
                plan = try planVersion(claim, number: request.number)
                plan.claim.version?.message = request.message
                plan.claim.version?.batch = request.batch
                plan.claim.version?.cidOptions = request.cidOptions
                if isBackdated(plan.claim) { plan.claim.version?.backdatedAt = logTime }
                try inheritPolicy(&plan, request, intent: intent)
            }
        }
        applyLockPolicy(to: &plan)
        if isNewest(plan.claim) {
            plan.dataset?.policy.adopt(plan.claim.options, request, intent: intent, given: options)
        }
        if request.keepsRedundancy { try checkKeepsRedundancy(in: plan) }
        return plan
    }

    /// Makes a claim a version of the dataset that its options name, creating that if necessary.
    func planVersion(_ original: Claim, number requested: Int?) throws(Refusal) -> PlannedClaim {
        var claim = original
        var dataset = datasetToWrite(
            named: claim.options.name, owner: claim.owner, createdAt: claim.createdAt)
        let number = requested ?? dataset.lastNumber + 1
        guard dataset.use(number: number) else { throw .catalog(.numberUnavailable(number)) }
        claim.options.name = dataset.name
        claim.version = Claim.Version(dataset: dataset.id, number: number)
        claim.rank = catalog.lastID + 1
        if number < dataset.lastNumber {
            let later = allVersions(of: dataset.id).filter { $0.version?.number ?? 0 > number }
            claim.rank = later.map(\.rank).min() ?? claim.rank
        }
        return PlannedClaim(claim: claim, dataset: dataset, isNew: true)
    }

    @discardableResult
    mutating func save(_ plan: PlannedClaim) -> ClaimResult {
        if var dataset = plan.dataset {
            if rules.inheritsDatasetPolicy, dataset.policy.redundancy == nil {
                dataset.policy.redundancy = plan.claim.options.policy.redundancy
            }
            dataset.isProvisional = false
            save(dataset)
        }
        catalog.save(plan.claim)
        catalog.lastID = max(catalog.lastID, plan.claim.rank)
        return ClaimResult(claim: plan.claim.id, isNew: plan.isNew)
    }

    /// The dataset with this name, new or no longer removed. The caller saves it.
    func datasetToWrite(named name: String, owner: String?, createdAt: LogTime? = nil) -> Dataset {
        // The next ID is left for a claim.
        var dataset =
            dataset(named: name, owner: owner)
            ?? Dataset(
                id: DatasetID(rawValue: catalog.lastID + 2), name: name, owner: owner,
                createdAt: createdAt ?? logTime)
        dataset.isRemoved = false
        if rules.inheritsDatasetPolicy { dataset.policy.redundancy = redundancy(of: dataset) }
        return dataset
    }

    /// Whether no live version of the claim's dataset has a higher number.
    func isNewest(_ claim: Claim) -> Bool {
        guard let own = claim.version else { return false }
        return version(.latest, of: own.dataset)?.version?.number ?? 0 <= own.number
    }

    private func isBackdated(_ claim: Claim) -> Bool {
        guard let own = claim.version else { return false }
        let previous = versions(of: own.dataset, below: own.number, limit: 1).first
        return previous.map { claim.createdAt < $0.retentionTime } ?? false
    }

    private func planRepetition(
        of claim: Claim, adding options: UploadOptions, _ request: ClaimRequest, intent: AddIntent?
    ) throws(Refusal) -> PlannedClaim {
        var change = PinChange(adding: options, to: claim.options, intent: intent, mayReplace: true)
        change.name = nil
        if request.inheritsAllocations { change.allocations = nil }
        var merged = claim
        merged.noteRepetition(at: catalog.changePosition)
        merged.options = try change.applied(to: claim.options, in: self)
        try checkLock(of: claim, allows: merged.options)
        if merged.options.policy != claim.options.policy {
            try checkIsSatisfiable(merged.options.policy)
        }
        if request.setsShardLimit {
            merged.options.shardLimitByteCount = options.shardLimitByteCount
        }
        if request.setsCompression { merged.options.compresses = options.compresses }
        return PlannedClaim(claim: merged, dataset: dataset(of: claim), isNew: false)
    }

    /// The upload was placed with the policy that its dataset had when it opened. This applies the
    /// current one, so that `dataset set` also covers uploads in progress.
    private func inheritPolicy(
        _ plan: inout PlannedClaim, _ request: ClaimRequest, intent: AddIntent?
    ) throws(Refusal) {
        guard let inherited = plan.dataset?.policy else { return }
        let given = plan.claim.options
        plan.claim.options.policy = inherited.applied(to: given, request, intent: intent)
        // A copy from another cluster brings all of its metadata.
        guard request.number == nil else { return }
        // Inherited entries must not make an add fail, so they are dropped if they do not fit.
        let own = given.metadata.dictionary
        let merged = PinMetadata(inherited.metadata.dictionary.merging(own) { $1 })
        if merged.withoutOwner.byteCount <= PinChange.metadataByteLimit {
            plan.claim.options.metadata = merged
        }
    }
}

extension DatasetPolicy {
    /// The policy of an upload, with this one's for what its request did not specify.
    func applied(to given: UploadOptions, _ request: ClaimRequest, intent: AddIntent?)
        -> AllocationPolicy
    {
        let own = given.policy
        return own.with(
            intent?.setsRedundancy == true ? own.redundancy : redundancy ?? own.redundancy,
            on: request.setsAllocations(of: given, intent: intent)
                ? own.userAllocations : allocations)
    }

    /// Takes over the options that an add specified, from the claim that resulted from them.
    mutating func adopt(
        _ result: UploadOptions, _ request: ClaimRequest, intent: AddIntent?, given: UploadOptions
    ) {
        if intent?.setsRedundancy == true { redundancy = result.policy.redundancy }
        if request.setsAllocations(of: given, intent: intent) {
            allocations = result.policy.userAllocations
        }
        if request.setsShardLimit { shardLimitByteCount = result.shardLimitByteCount ?? 0 }
        if request.setsCompression { compresses = given.compresses }
        if !given.metadata.withoutOwner.entries.isEmpty { metadata = result.metadata.withoutOwner }
    }
}

extension ClaimRequest {
    /// An empty list counts only together with an explicit request for every peer.
    fileprivate func setsAllocations(of options: UploadOptions, intent: AddIntent?) -> Bool {
        let isOnEveryPeer = options.policy.isEverywhere && intent?.setsRedundancy == true
        return !inheritsAllocations && (isOnEveryPeer || !options.policy.userAllocations.isEmpty)
    }
}
