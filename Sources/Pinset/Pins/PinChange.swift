import Multiformats
import ShardPlanner

/// The author of an add or update. Without access control every caller is an admin.
package struct PinCaller: Equatable, Sendable {
    /// The caller's owner ID.
    package var token: String?
    package var isAdmin: Bool

    package init(token: String?, isAdmin: Bool) {
        self.token = token
        self.isAdmin = isAdmin
    }
}

/// What a merge needs to know about an upload in addition to its `UploadOptions`.
package struct AddIntent: Equatable, Sendable {
    package var isAdmin: Bool
    /// Whether the request specified the factor; otherwise the upload used a default.
    package var setsReplicationMin: Bool
    package var setsReplicationMax: Bool
    /// False for a CAR that contains blocks which its root does not link to.
    package var hasOnlyReachableBlocks: Bool

    package init(
        isAdmin: Bool, setsReplicationMin: Bool, setsReplicationMax: Bool,
        hasOnlyReachableBlocks: Bool = false
    ) {
        self.isAdmin = isAdmin
        self.setsReplicationMin = setsReplicationMin
        self.setsReplicationMax = setsReplicationMax
        self.hasOnlyReachableBlocks = hasOnlyReachableBlocks
    }

    var setsRedundancy: Bool { setsReplicationMin || setsReplicationMax }
}

/// The options that an add or update specifies; `nil` keeps the pin's value.
package struct PinChange: Equatable, Sendable {
    package enum Expiry: Equatable, Sendable {
        case never
        case at(LogTime)
    }

    /// Limit on the keys and values that a pin accumulates, in bytes.
    static let metadataByteLimit = 16 << 10

    package var name: String?
    package var replicationMin: Int?
    package var replicationMax: Int?
    /// Without it, specifying a replication factor converts a coded pin to replicas.
    package var erasure: ErasureScheme?
    package var minimumFragments: Int?
    /// Takes the current automatic choice, in place of factors or a code. Needs cluster version 10.
    package var isAutomatic = false
    /// An empty list allows all peers.
    package var allocations: [PeerID]?
    package var expiry: Expiry?
    package var origins: [String]?
    /// Entries to add or replace. The owner entry is ignored.
    package var metadata = PinMetadata()
    package var removedMetadataKeys: [String] = []

    package init() {}

    /// The part of an add's options that the caller specified and is allowed to apply.
    ///
    /// - Parameters:
    ///   - intent: `nil` for a version 1 command, whose factors can only add redundancy.
    ///   - mayReplace: Otherwise the add can only increase the redundancy and the lifetime.
    init(
        adding options: UploadOptions, to current: UploadOptions, intent: AddIntent?,
        mayReplace: Bool
    ) {
        var factors = options.policy.redundancy
        if !mayReplace || intent == nil {
            factors = factors.stricter(than: current.policy.redundancy)
        }
        let setsBoth = intent?.setsReplicationMin != false && intent?.setsReplicationMax != false
        if factors.isAutomatic, setsBoth {
            isAutomatic = true
        } else if case .erasure(let scheme, let minimum) = factors {
            if intent?.setsRedundancy != false { (erasure, minimumFragments) = (scheme, minimum) }
        } else {
            if intent?.setsReplicationMin != false { replicationMin = factors.minimumFactor }
            if intent?.setsReplicationMax != false { replicationMax = factors.maximumFactor }
        }
        expiry = UploadOptions.later(current.expireAt, options.expireAt).map { .at($0) } ?? .never
        guard mayReplace else { return }
        name = options.name.isEmpty ? nil : options.name
        allocations = options.policy.userAllocations.isEmpty ? nil : options.policy.userAllocations
        origins = options.origins.isEmpty ? nil : options.origins
        metadata = options.metadata
    }

    package var setsRedundancy: Bool {
        replicationMin != nil || replicationMax != nil || erasure != nil || minimumFragments != nil
            || isAutomatic
    }

    var setsMetadata: Bool { !metadata.entries.isEmpty || !removedMetadataKeys.isEmpty }

    /// The options with this change applied, regardless of permissions.
    func applied(to current: UploadOptions, in state: PinsetState) throws(Refusal) -> UploadOptions
    {
        var options = current
        options.name = name ?? current.name
        options.origins = origins ?? current.origins
        options.policy = try policy(replacing: current.policy, in: state)
        options.metadata = try mergedMetadata(
            current.metadata, countsOwner: !state.rules.hasClaims)
        switch expiry {
        case .never: options.expireAt = nil
        case .at(let time): options.expireAt = time
        case nil: break
        }
        return options
    }

    /// The policy with the redundancy and the allocations that this change specifies.
    package func policy(
        replacing current: AllocationPolicy, in state: PinsetState
    ) throws(Refusal) -> AllocationPolicy {
        let allowed = allocations ?? current.userAllocations
        guard setsRedundancy else { return current.with(current.redundancy, on: allowed) }
        if isAutomatic { return current.with(state.automaticRedundancy(on: allowed), on: allowed) }
        let named = try policy(replacing: current, peerCount: state.peerCount(of: state.holders))
        return named.with(state.chosenByUser(named.redundancy), on: allowed)
    }

    /// An omitted factor moves only as far as the specified one forces it to.
    private func policy(
        replacing current: AllocationPolicy, peerCount: Int
    ) throws(Refusal) -> AllocationPolicy {
        let keepsForm = replicationMin == nil && replicationMax == nil
        if let scheme = erasure ?? (keepsForm ? current.erasure : nil) {
            guard keepsForm else {
                throw .badArgument("specify either an erasure code or replication factors")
            }
            return try policy(coding: current, with: scheme)
        }
        guard minimumFragments == nil else {
            throw .badArgument("a minimum number of fragments requires an erasure code")
        }
        let everywhere = AllocationPolicy.everywhere
        let oldMin = current.isEverywhere ? max(1, peerCount) : current.replicationMin
        let oldMax = current.isEverywhere ? max(1, peerCount) : current.replicationMax
        let factors: (Int, Int) =
            switch (replicationMin, replicationMax) {
            case (nil, nil): (current.replicationMin, current.replicationMax)
            case (let low?, let high?): (low, high)
            case (let low?, nil): (low, low == everywhere ? low : max(low, oldMax))
            case (nil, let high?): (high == everywhere ? high : min(high, oldMin), high)
            }
        do {
            return try AllocationPolicy(
                replicationMin: factors.0, replicationMax: factors.1,
                userAllocations: allocations ?? current.userAllocations)
        } catch {
            throw .badArgument("replication factors \(factors.0) to \(factors.1) are invalid")
        }
    }

    private func policy(
        coding current: AllocationPolicy, with scheme: ErasureScheme
    ) throws(Refusal) -> AllocationPolicy {
        var redundancy: Redundancy = erasure == nil ? current.redundancy : .erasure(scheme)
        if let minimumFragments {
            redundancy = .erasure(scheme, minimumFragments: minimumFragments)
        }
        do {
            return try AllocationPolicy(
                redundancy, userAllocations: allocations ?? current.userAllocations)
        } catch {
            throw .badArgument(
                "the minimum for erasure code \(scheme) must be \(scheme.dataCount + 1) to "
                    + "\(scheme.fragmentCount) fragments")
        }
    }

    /// - Parameter countsOwner: Whether the owner entry counts against the limit.
    func mergedMetadata(_ current: PinMetadata, countsOwner: Bool) throws(Refusal)
        -> PinMetadata
    {
        var values = current.dictionary
        for key in removedMetadataKeys { values[key] = nil }
        for entry in metadata.entries { values[entry.key] = entry.value }
        values[PinMetadata.ownerKey] = current[PinMetadata.ownerKey]
        let counted = values.filter { countsOwner || $0.key != PinMetadata.ownerKey }
        let byteCount = counted.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        guard byteCount <= Self.metadataByteLimit else {
            throw .badArgument(
                "the pin's metadata would grow to \(byteCount) bytes, the limit is "
                    + "\(Self.metadataByteLimit); remove entries with `ingest-cli pin update`")
        }
        return PinMetadata(values)
    }
}

extension PinsetState {
    /// Checks a change by a caller that may only add redundancy or lifetime.
    func checkOnlyStrengthens(_ pin: RootRecord, to new: UploadOptions) throws(Refusal) {
        let (old, redundancy) = (pin.options, new.policy.redundancy)
        guard UploadOptions.later(old.expireAt, new.expireAt) == new.expireAt else {
            throw .lifetimeNeedsAdmin(pin.root)
        }
        guard new.name == old.name, new.metadata == old.metadata, new.origins == old.origins,
            new.policy.userAllocations == old.policy.userAllocations,
            redundancy.stricter(than: old.policy.redundancy) == redundancy
        else { throw .notSoleOwner(pin.root) }
    }

    package func checkIsSatisfiable(_ policy: AllocationPolicy) throws(Refusal) {
        try checkHosts(for: policy)
        let count = holders(allowedBy: policy.userAllocations).count
        let required = min(policy.replicationMin, policy.redundancy.requiredStrength)
        guard required <= count else {
            throw .tooFewEligiblePeers(found: count, required: required)
        }
    }
}
