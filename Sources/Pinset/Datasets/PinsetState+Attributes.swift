import Multiformats
import ShardPlanner

/// Gives versions their attributes, and keeps a stack for each tree of attributes (RFC 0033).
extension PinsetState {
    /// The attributes of a dataset's live versions, with a write for each tree; `nil` without any.
    ///
    /// - Parameter lostOnly: Selects the trees that have a shard without an intact file.
    package func attributeDraft(of id: DatasetID, lostOnly: Bool = false) -> Draft? {
        let claims = versions(of: id)
        let writes = claims.reversed().flatMap { claim in
            claim.attributeTrees.filter { !lostOnly || !lostShards(ofLayout: $0.id).isEmpty }.map {
                DraftWrite(
                    id: $0.id, run: $0.tree.root, layers: $0.tree.layers, firstSequence: 0,
                    sequence: 0, changeCount: 0, byteCount: 0, policy: claim.options.policy)
            }
        }
        guard !writes.isEmpty, let newest = claims.first, let oldest = claims.last else {
            return nil
        }
        return Draft(
            id: DraftID(dataset: id, name: DraftID.attributes), createdAt: oldest.createdAt,
            updatedAt: newest.createdAt, writes: writes)
    }

    /// Whether a stack has the attributes that the next version of its dataset builds on.
    package func areNewestAttributes(_ id: UploadID) -> Bool {
        guard let dataset = stacks[id]?.draft?.dataset else { return false }
        return version(.latest, of: dataset)?.currentAttributes?.id == id
    }

    /// Saves a claim that differs only in its attributes.
    mutating func saveWithAttributes(_ claim: Claim) {
        catalog.save(claim)
        updateAttributeStacks()
        if let root = storedRoot(claim.root) { effects.changes.add(root) }
    }

    // MARK: Commands

    /// Adds the attributes of a commit to its claim. An add that repeats a version changes none.
    func attach(_ change: AttributeChange?, to plan: inout PlannedClaim, isEdit: Bool = false)
        throws(Refusal)
    {
        guard let change, plan.isNew || isEdit else { return }
        guard let dataset = plan.claim.version?.dataset else { throw .catalog(.needsName) }
        // A commit that amends the attributes does not change the number that an edit expects.
        guard !isEdit || version(.latest, of: dataset)?.currentAttributes?.id == change.basis else {
            throw .catalog(.draftChanged)
        }
        let attributes = try resolve(change)
        if plan.isNew {
            plan.claim.version?.attributes = attributes
        } else {
            plan.claim.version?.amendedAttributes = dated(attributes)
        }
        plan.attributeUploads = change.layer.map { [$0] } ?? []
    }

    mutating func setAttributes(of id: ClaimID, _ change: AttributeChange) throws(Refusal) {
        guard var claim = claim(id), let version = claim.version,
            version.attributes?.isProvisional != false
        else { throw .catalog(.claimChanged) }
        claim.version?.attributes = try resolve(change)
        complete(change.layer.map { [$0] } ?? [], withAttributesOf: claim)
        saveWithAttributes(claim)
    }

    mutating func amendAttributes(of id: ClaimID, _ change: AttributeChange) throws(Refusal) {
        guard var claim = claim(id), claim.isLive, isNewest(claim) else {
            throw .catalog(.claimChanged)
        }
        claim.version?.amendedAttributes = dated(try resolve(change))
        complete(change.layer.map { [$0] } ?? [], withAttributesOf: claim)
        saveWithAttributes(claim)
    }

    /// Ends the upload of some attributes. The caller then saves the claim that has them.
    mutating func complete(_ layers: [SealedUpload], withAttributesOf claim: Claim) {
        link(layers, toAttributesOf: claim)
        complete(layers, into: nil) { [logTime] _ in .completed(at: logTime) }
    }

    /// Makes the stacks of a claim list the upload of its attributes, before that upload ends.
    mutating func link(_ layers: [SealedUpload], toAttributesOf claim: Claim) {
        for layer in layers { truncate(layer.upload, to: layer.shardCount) }
        for (id, stack) in attributeStacks(of: claim) { setStack(stack, for: id) }
    }

    /// The files of these versions then have their version's date and no attribute.
    mutating func discardLostAttributes(of id: DatasetID) {
        for original in allVersions(of: id) {
            var claim = original
            claim.updateAttributes { lostShards(ofLayout: $0.id).isEmpty ? $0 : nil }
            if claim != original { saveWithAttributes(claim) }
        }
    }

    /// The copy of an amendment keeps the time of its original.
    private func dated(_ amendment: VersionAttributes?) -> VersionAttributes? {
        var dated = amendment
        dated?.amendedAt = rules.recordsChangePositions ? amendment?.amendedAt ?? logTime : nil
        return dated
    }

    private func resolve(_ change: AttributeChange) throws(Refusal) -> VersionAttributes? {
        var layers: [UploadID] = []
        if change.sharesLayers, let basis = change.basis {
            guard let stack = stacks[basis], stack.attributesOf != nil else {
                throw .baseUnavailable(basis)
            }
            layers = stack.layers
        }
        if let layer = change.layer {
            _ = try openRecord(layer.upload, for: .content)
            guard layer.shardCount >= 1 else { throw .badArgument("a layer needs a shard") }
            _ = try completeContent(layer.upload, shardCount: layer.shardCount)
            layers.append(layer.upload)
        }
        var attributes = change.attributes
        guard attributes?.recent.count ?? 0 <= VersionAttributes.recentByteLimit,
            attributes.map({ isInUse($0.id) }) != true, layers.isEmpty == (attributes?.tree == nil)
        else { throw .badArgument("the attributes of a version do not match their layers") }
        if !layers.isEmpty { try checkStack(layers) }
        attributes?.tree?.layers = layers
        return attributes
    }

    // MARK: Stacks

    /// Must follow every change to claims. It visits only those that have changed.
    mutating func updateAttributeStacks() {
        guard !catalog.changedAttributes.isEmpty else { return }
        let changed = exchange(&catalog.changedAttributes, with: [:])
        var unused = Set(changed.keys)
        // New stacks come first, because they may list the layers of the unused ones.
        for claim in Set(changed.values).sorted().compactMap({ self.claim($0) }) {
            for (id, stack) in attributeStacks(of: claim) {
                setStack(stack, for: id)
                unused.remove(id)
            }
        }
        for id in unused.sorted() { setStack(nil, for: id) }
    }

    func attributeStacks(of claim: Claim) -> [(id: UploadID, stack: LayerStack)] {
        guard let dataset = claim.version?.dataset else { return [] }
        return claim.attributeTrees.map { id, tree in
            let terms = StackTerms(
                kind: claim.isLive ? .draft : .restorable, policies: [claim.options.policy],
                chargedOwners: claim.owner.map { [$0] } ?? [])
            let stack = LayerStack(
                layers: tree.layers, root: tree.root,
                draft: DraftID(dataset: dataset, name: DraftID.attributes), attributesOf: claim.id,
                terms: terms)
            return (id, stack)
        }
    }
}
