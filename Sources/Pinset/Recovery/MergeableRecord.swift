import ShardPlanner

/// A claim or a dataset, whose copies from two epochs can be merged setting by setting (RFC 0034).
///
/// A recovery rewrites every record in its epoch, so a record's position does not tell how old its
/// settings are. Each setting therefore has the last epoch in which a command changed it.
protocol MergeableRecord {
    /// Their positions are stored.
    static var settings: [MergeableSetting<Self>] { get }
    /// By position in `settings`. Empty until a setting changes after a recovery.
    var changeEpochs: [Int] { get set }
}

struct MergeableSetting<Record>: Sendable {
    /// False if two copies can differ although no user has changed either.
    var isComparable = true
    let differs: @Sendable (_ old: Record, _ new: Record) -> Bool
    let copy: @Sendable (_ source: Record, _ target: inout Record) -> Void
}

extension MergeableSetting {
    init<Value: Equatable & Sendable>(
        _ path: any WritableKeyPath<Record, Value> & Sendable, isComparable: Bool = true
    ) {
        self.init(
            isComparable: isComparable, differs: { $0[keyPath: path] != $1[keyPath: path] },
            copy: { $1[keyPath: path] = $0[keyPath: path] })
    }

    /// A setting that the first write fills in. A copy without it is older than that write.
    init<Value: Equatable & Sendable>(onceSet path: any WritableKeyPath<Record, Value?> & Sendable)
    {
        self.init(
            differs: { $0[keyPath: path] != $1[keyPath: path] },
            copy: { $1[keyPath: path] = $0[keyPath: path] ?? $1[keyPath: path] })
    }
}

extension MergeableRecord {
    /// This record as the successor of another.
    func succeeding(_ previous: @autoclosure () -> Self?, in epoch: Int) -> Self {
        guard epoch > 0, let previous = previous() else { return self }
        var record = self
        record.changeEpochs = previous.changeEpochs
        for (index, setting) in Self.settings.enumerated()
        where setting.differs(previous, self) || changeEpoch(at: index) == epoch {
            record.setChangeEpoch(epoch, at: index)
        }
        return record
    }

    func changeEpoch(at index: Int) -> Int { index < changeEpochs.count ? changeEpochs[index] : 0 }

    /// Takes the settings of a copy from an earlier epoch, except those that have changed since.
    fileprivate func takingSettings(of late: Self, from epoch: Int, onlyComparable: Bool) -> Self {
        var record = self
        for (index, setting) in Self.settings.enumerated()
        where changeEpoch(at: index) <= epoch && (setting.isComparable || !onlyComparable) {
            setting.copy(late, &record)
            guard !onlyComparable, late.changeEpoch(at: index) > changeEpoch(at: index) else {
                continue
            }
            record.setChangeEpoch(late.changeEpoch(at: index), at: index)
        }
        return record
    }

    fileprivate mutating func setChangeEpoch(_ epoch: Int, at index: Int) {
        changeEpochs += repeatElement(0, count: max(0, index + 1 - changeEpochs.count))
        changeEpochs[index] = epoch
    }
}

extension Dataset: MergeableRecord {
    static let settings: [MergeableSetting<Dataset>] = [
        .init(\.name), .init(\.owner), .init(onceSet: \.policy.redundancy),
        // A recovery replaces the IDs of lost peers.
        .init(\.policy.allocations, isComparable: false),
        .init(\.policy.shardLimitByteCount), .init(\.policy.metadata), .init(\.policy.retention),
        .init(\.policy.autoCommitDelay), .init(onceSet: \.policy.compresses),
        .init(\.policy.lockDuration),
    ]

    /// The epoch in which it got its name and owner.
    package var namingEpoch: Int {
        max(LogIndex(rawValue: UInt64(id.rawValue)).epoch, changeEpoch(at: 0), changeEpoch(at: 1))
    }

    /// Adds the changes in a copy from an earlier epoch, which the recoveries have not seen.
    package func merging(late: Dataset, from epoch: Int) -> Dataset {
        guard late.createdAt == createdAt else { return self }
        return takingSettings(of: late, from: epoch, onlyComparable: false)
    }

    /// Whether `merging` would return a change that a user has made.
    package func lacksChanges(of late: Dataset, from epoch: Int) -> Bool {
        late.createdAt == createdAt
            && takingSettings(of: late, from: epoch, onlyComparable: true) != self
    }
}

extension Claim: MergeableRecord {
    private static let tagsPosition = 0
    private static let removalPosition = 2

    static let settings: [MergeableSetting<Claim>] = [
        .init(
            differs: { $0.version?.tags != $1.version?.tags },
            copy: { source, target in target.version?.tags = source.version?.tags ?? [] }),
        // A lock that moves the expiry does not confirm it.
        .init(
            differs: {
                $0.options.expireAt != $1.options.expireAt && $0.lockedUntil == $1.lockedUntil
            }, copy: { $1.options.expireAt = $0.options.expireAt }),
        .init(\.removal, isComparable: false),
        .init(
            differs: { $0.options.policy.redundancy != $1.options.policy.redundancy },
            copy: { source, target in
                let own = target.options.policy
                target.options.policy = own.with(
                    source.options.policy.redundancy, on: own.userAllocations)
            }),
        .init(
            isComparable: false,
            differs: { $0.options.policy.userAllocations != $1.options.policy.userAllocations },
            copy: { source, target in
                let own = target.options.policy
                target.options.policy = own.with(
                    own.redundancy, on: source.options.policy.userAllocations)
            }),
        .init(
            differs: { $0.metadata(ownedBy: nil) != $1.metadata(ownedBy: nil) },
            copy: { source, target in
                target.options.metadata = source.metadata(ownedBy: target.owner)
            }),
        .init(
            isComparable: false,
            differs: { $0.version?.amendedAttributes?.id != $1.version?.amendedAttributes?.id },
            copy: { source, target in
                guard let amended = source.version?.amendedAttributes else { return }
                target.version?.amendedAttributes = amended
            }),
        // See `wasMoved`.
        .init(differs: { $0.version?.dataset != $1.version?.dataset }, copy: { _, _ in }),
    ]

    package func hasChangedTags(after epoch: Int) -> Bool {
        changeEpoch(at: Self.tagsPosition) > epoch
    }

    /// Whether a later epoch has added, removed or restored it, which overrides a late removal.
    package func hasChangedRemoval(after epoch: Int) -> Bool {
        changeEpoch(at: Self.removalPosition) > epoch
    }

    /// An add that repeats a claim changes no setting, but confirms that the claim is wanted.
    mutating func noteRepetition(in epoch: Int) {
        if epoch > 0 { setChangeEpoch(epoch, at: Self.removalPosition) }
    }

    /// Adds the changes in a copy from an earlier epoch, which the recoveries have not seen.
    package func merging(late: Claim, from epoch: Int) -> Claim {
        merging(late: late, from: epoch, onlyComparable: false)
    }

    /// Whether such a copy has a change that a user has made, and that a recovery would return.
    package func lacksChanges(of late: Claim, from epoch: Int) -> Bool {
        merging(late: late, from: epoch, onlyComparable: true) != self
            || wasMoved(to: late, in: epoch)
    }

    /// Whether such a copy belongs to another dataset, and replaces this claim as a whole.
    package func wasMoved(to late: Claim, in epoch: Int) -> Bool {
        late.id == id && late.root == root && late.isLive
            && late.version?.dataset != version?.dataset && lockedUntil == nil
            && changeEpochs.allSatisfy { $0 <= epoch }
    }

    private func merging(late: Claim, from epoch: Int, onlyComparable: Bool) -> Claim {
        guard late.root == root, late.version?.dataset == version?.dataset else { return self }
        var claim = takingSettings(of: late, from: epoch, onlyComparable: onlyComparable)
        if claim.isTagged { (claim.options.expireAt, claim.removal) = (nil, nil) }
        guard let end = lockedUntil else { return claim }
        claim.extendLock(to: end)
        claim.removal = nil
        // The hosts are unknown here, and only more data fragments can make them matter.
        let dataCounts = [self, claim].map { $0.options.policy.erasure?.dataCount ?? 1 }
        if dataCounts[1] > dataCounts[0] { claim.options.policy = options.policy }
        do {
            try checkLock(allows: claim.options, on: Spread())
        } catch {
            claim.options.policy = options.policy
        }
        return claim
    }

    private func metadata(ownedBy owner: String?) -> PinMetadata {
        var changed = options
        changed.owner = owner
        return changed.metadata
    }
}
