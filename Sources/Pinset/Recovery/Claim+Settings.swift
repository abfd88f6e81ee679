import ShardPlanner

extension Claim: MergeableRecord {
    private static let (tagsIndex, removalIndex, attributesIndex, lockIndex) = (0, 2, 6, 8)

    package static let settings: [MergeableSetting<Claim>] = withRemainder([
        .init(
            name: "tags", whenLate: .repeated, differs: { $0.version?.tags != $1.version?.tags },
            copy: { source, target in target.version?.tags = source.version?.tags ?? [] },
            resolve: { later, earlier, _ in
                let all = Set([later, earlier].flatMap { $0.version?.tags ?? [] })
                later.version = later.version ?? earlier.version
                later.version?.tags = all.sorted()
            }),
        // A lock that moves the expiry does not confirm it.
        .init(
            name: "expiry",
            differs: {
                $0.options.expireAt != $1.options.expireAt && $0.lockedUntil == $1.lockedUntil
            }, copy: { $1.options.expireAt = $0.options.expireAt },
            resolve: { later, earlier, _ in
                later.options.expireAt = UploadOptions.later(
                    later.options.expireAt, earlier.options.expireAt)
            }),
        .init(
            name: "removal", whenLate: .repeated, differs: { $0.removal != $1.removal },
            isConfirmed: { $1.gainsProtection(over: $0) || $1.amendedID != $0.amendedID },
            copy: { $1.removal = $0.removal },
            resolve: { later, earlier, _ in
                if earlier.isLive || earlier.isErased && !later.isLive {
                    later.removal = earlier.removal
                }
            }),
        .init(
            name: "redundancy",
            differs: { $0.options.policy.redundancy != $1.options.policy.redundancy },
            copy: { $1.setRedundancy($0.options.policy.redundancy) },
            resolve: { $0.raiseRedundancy(to: $1, on: $2) }),
        .init(
            name: "allocations", whenLate: .reportedIfNoted,
            differs: { $0.options.policy.userAllocations != $1.options.policy.userAllocations },
            copy: { source, target in
                let own = target.options.policy
                target.options.policy = own.with(
                    own.redundancy, on: source.options.policy.userAllocations)
            }),
        .init(
            name: "metadata", differs: { $0.metadata(ownedBy: nil) != $1.metadata(ownedBy: nil) },
            copy: { source, target in
                target.options.metadata = source.metadata(ownedBy: target.owner)
            }),
        .init(
            name: "attributes", differs: { $0.amendedID != $1.amendedID },
            copy: { source, target in
                guard let amended = source.version?.amendedAttributes else { return }
                target.version?.amendedAttributes = amended
            }),
        .init(
            name: "dataset", differs: { $0.version?.dataset != $1.version?.dataset },
            isConfirmed: { $1.gainsProtection(over: $0) }, copy: { $1.move(to: $0) },
            resolve: { later, earlier, _ in
                if earlier.isProtected, !later.isProtected { later.move(to: earlier) }
            }),
        .init(
            name: "lock", whenLate: .repeated, isInVersion4: false,
            differs: { $0.lockedUntil != $1.lockedUntil || $0.lockTerms != $1.lockTerms },
            copy: { ($1.lockedUntil, $1.lockTerms) = ($0.lockedUntil, $0.lockTerms) },
            resolve: { later, earlier, _ in
                guard earlier.lockedUntil ?? .zero > later.lockedUntil ?? .zero else { return }
                (later.lockedUntil, later.lockTerms) = (earlier.lockedUntil, earlier.lockTerms)
            }),
    ])

    /// A late disk has shown that it was deleted. It keeps its shards until the recovery is
    /// finished, because a version that the state lacks may share them.
    package var isErased: Bool { removal?.until == .zero }

    package var lastTagChange: LogIndex {
        changes.positions(of: Self.tagsIndex).last ?? .beforeFirst
    }

    /// The changes that show a live claim to be wanted, and that therefore beat a deletion.
    package var confirmations: [LogIndex] {
        guard isLive else { return [] }
        let inVersion4 = isTagged ? [Self.tagsIndex, Self.attributesIndex] : [Self.attributesIndex]
        return changes.positions(of: Self.removalIndex)
            + inVersion4.flatMap(changes.positions).filter(\.isFirstOfEpoch)
    }

    /// Repeats a deletion as a removal without an undo window.
    package mutating func erase(at position: LogIndex) {
        (removal, lockedUntil, lockTerms) = (Removal(until: .zero, index: position), nil, nil)
        version?.tags = []
        for index in [Self.tagsIndex, Self.removalIndex, Self.lockIndex] {
            changes.note(index, at: position)
        }
    }

    /// Takes a lock from another copy, with the redundancy and the dataset that it has promised.
    package mutating func keepLock(of other: Claim, on spread: Spread) {
        guard let end = other.lockedUntil else { return }
        if version?.dataset != other.version?.dataset, end >= lockedUntil ?? .zero {
            move(to: other)
        }
        if end > lockedUntil ?? .zero { (lockedUntil, lockTerms) = (end, other.lockTerms) }
        raiseRedundancy(to: other, on: spread)
    }

    /// A recovery omits attributes whose records it lacks, which is not a change.
    package mutating func keepAttributes(of other: Claim) {
        guard var own = version, let found = other.version,
            (own.dataset, own.number) == (found.dataset, found.number)
        else { return }
        own.attributes = own.attributes ?? found.attributes
        let index = Self.attributesIndex
        if changes.positions(of: index).last == other.changes.positions(of: index).last {
            own.amendedAttributes = own.amendedAttributes ?? found.amendedAttributes
        }
        version = own
    }

    /// Restores the invariants of tags and locks after settings were merged.
    package mutating func applyProtection() {
        if version == nil { (lockedUntil, lockTerms) = (nil, nil) }
        if let end = lockedUntil { extendLock(to: end) }
        if isTagged { options.expireAt = nil }
        if isProtected { removal = nil }
    }

    /// An add that repeats a claim changes no setting, but confirms that the claim is wanted.
    mutating func noteRepetition(at position: LogIndex?) {
        if let position { changes.note(Self.removalIndex, at: position) }
    }

    private var isProtected: Bool { isTagged || lockedUntil != nil }
    private var amendedID: UploadID? { version?.amendedAttributes?.id }

    private func gainsProtection(over old: Claim) -> Bool {
        version?.tags.count ?? 0 > old.version?.tags.count ?? 0
            || lockedUntil ?? .zero > old.lockedUntil ?? .zero
    }

    private mutating func move(to other: Claim) {
        (rank, options.name) = (other.rank, other.options.name)
        guard version != nil, let place = other.version else {
            version = other.version
            return
        }
        version?.dataset = place.dataset
        version?.number = place.number
    }

    private mutating func setRedundancy(_ redundancy: Redundancy) {
        options.policy = options.policy.with(redundancy, on: options.policy.userAllocations)
    }

    private mutating func raiseRedundancy(to other: Claim, on spread: Spread) {
        setRedundancy(spread.stronger(options.policy.redundancy, other.options.policy.redundancy))
    }

    private func metadata(ownedBy owner: String?) -> PinMetadata {
        var changed = options
        changed.owner = owner
        return changed.metadata
    }
}
