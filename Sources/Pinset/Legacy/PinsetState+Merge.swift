import Multiformats
import ShardPlanner

/// Adding a pinned root again, and updating its pin, in cluster versions 1 and 2 (RFC 0016).
extension PinsetState {
    /// The pin that results from adding a pinned root again.
    ///
    /// - Parameter intent: `nil` for a version 1 command, whose factors can only add redundancy.
    func merging(
        _ added: RootRecord, into pin: RootRecord, intent: AddIntent?
    ) throws(Refusal) -> RootRecord {
        let caller = PinCaller(token: added.owner, isAdmin: intent?.isAdmin ?? (added.owner == nil))
        let change = PinChange(
            adding: added.options, to: pin.options, intent: intent,
            mayReplace: pin.isControlled(by: caller))
        var merged = pin
        merged.options = try change.applied(to: pin.options, in: self)
        if let token = caller.token, token != pin.owner { merged.isShared = true }
        let names = Set([pin.options.name, added.options.name]).subtracting([""])
        if names.count > 1 { merged.hasOtherNames = true }
        // Other tokens must not choose the version that the owner's name resolves to.
        if caller.isAdmin || caller.token == pin.owner { merged.addedIndex = added.addedIndex }
        let replacesLayout = pin.isControlled(by: caller) || leastStrength(of: pin.layout) == 0
        merged.addLayout(of: added, asCurrent: replacesLayout)
        return merged
    }

    /// Validates a commit and combines it with an existing pin of its root.
    func resultingPin(_ id: UploadID, _ commit: UploadCommit) throws(Refusal) -> RootRecord {
        var pin = try rootRecord(id, commit)
        let previous = roots[commit.root]
        if rules.mergesPins {
            pin.addedIndex = appliedIndex
            if let previous { pin = try merging(pin, into: previous, intent: commit.intent) }
        } else if let previous {
            // Version 1 replaces everything but a later expiry.
            pin.options.expireAt = UploadOptions.later(
                previous.options.expireAt, pin.options.expireAt)
        }
        return pin
    }

    mutating func finishCommit(_ id: UploadID, _ commit: UploadCommit, as pin: RootRecord) {
        truncate(id, to: commit.shardCount)
        end(id, .committed(root: commit.root, at: logTime))
        store(pin)
        if !pin.uploads.contains(id) { _ = releaseManifest(id) }
    }

    mutating func updateUnclaimedPin(
        _ cid: CID, _ change: PinChange, by caller: PinCaller
    ) throws(Refusal) -> Outcome {
        guard var pin = roots[cid] else { throw .notPinned(cid) }
        let options = try change.applied(to: pin.options, in: self)
        try checkPermission(of: caller, toChange: pin, to: options)
        for peer in change.allocations ?? [] { try checkMember(peer) }
        if options.policy != pin.options.policy { try checkIsSatisfiable(options.policy) }
        pin.options = options
        store(pin)
        return .done
    }

    private func checkPermission(
        of caller: PinCaller, toChange pin: RootRecord, to new: UploadOptions
    ) throws(Refusal) {
        let old = pin.options
        guard caller.isAdmin || UploadOptions.later(old.expireAt, new.expireAt) == new.expireAt
        else { throw .lifetimeNeedsAdmin(pin.root) }
        if !pin.isControlled(by: caller) { try checkOnlyStrengthens(pin, to: new) }
    }
}

extension RootRecord {
    /// Whether the caller may replace options. Others can only add redundancy or lifetime.
    func isControlled(by caller: PinCaller) -> Bool {
        caller.isAdmin || (caller.token != nil && caller.token == owner && !isShared)
    }
}
