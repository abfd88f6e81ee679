import Multiformats
import ShardPlanner

/// The shards of an upload, a layer or an index, numbered without gaps.
struct Manifest: Equatable, Sendable {
    enum Entry: Equatable, Sendable {
        /// Indirect, so that this large and short-lived case does not widen sealed entries.
        indirect case reserved(Reservation)
        case sealed(CID)
        /// A cancelled reservation in a manifest that is being released, or a shard that a fenced
        /// upload has released.
        case vacant

        var shard: CID? { if case .sealed(let cid) = self { cid } else { nil } }
    }

    /// What keeps the shards.
    enum Owner: Equatable, Sendable {
        case upload(wantsRepair: Bool)
        case pin(CID, chargedOwners: [String])
        case removedPin(CID, owner: String?)
        /// The manifest is the index of this layout or open upload.
        case layout(UploadID)
        /// Only stacks or open uploads do.
        case base
        /// Nothing does: `releaseShards` deletes the remaining entries.
        case releasing

        var isCommitted: Bool {
            switch self {
            case .pin, .removedPin, .layout, .base: true
            case .upload, .releasing: false
            }
        }

        var wantsRepair: Bool { isCommitted || self == .upload(wantsRepair: true) }
    }

    var policy: AllocationPolicy
    /// The policies of the root's claims, if they differ. `policy` then combines them.
    var claimPolicies: [AllocationPolicy] = []
    var owner: Owner
    let isIndex: Bool
    /// The block bytes of the sealed shards.
    var payloadByteCount: Int128 = 0
    var blockCount: Int128 = 0
    var stacks = StackUses()
    /// The root in the header of the index, for a layer that is not a flat layout.
    var indexRoot: CID?
    private(set) var entries: ManifestEntries = []
    private(set) var reservedNumbers: Set<Int> = []

    init(policy: AllocationPolicy, owner: Owner, isIndex: Bool = false) {
        self.policy = policy
        self.owner = owner
        self.isIndex = isIndex
    }

    init(opening upload: UploadRecord) {
        let options = upload.options
        // An upload without a shard limit ends right after its only shard is sealed.
        let isLong =
            options.shardLimitByteCount != nil || options.reusesShards || upload.lease != nil
        self.init(
            policy: options.policy, owner: .upload(wantsRepair: isLong),
            isIndex: options.purpose == .index)
    }

    /// The pinned or restorable root whose content this is.
    var root: CID? {
        switch owner {
        case .pin(let root, _), .removedPin(let root, _): root
        case .upload, .layout, .base, .releasing: nil
        }
    }

    /// Every policy that the shards must satisfy.
    var policies: [AllocationPolicy] {
        if owner == .base, !stacks.isEmpty { return stacks.policies }
        let own = claimPolicies.isEmpty ? [policy] : claimPolicies
        return own + stacks.policies.filter { !own.contains($0) }
    }

    var combinedPolicy: AllocationPolicy { stacks.isEmpty ? policy : .combining(policies) }

    /// Whether a pinned root or a draft has the shards.
    var isPinned: Bool {
        if case .pin = owner { true } else { stacks.contains(.pinned) || stacks.contains(.draft) }
    }

    /// The owners that pay for the shards as those of a flat layout.
    var ownChargedOwners: [String] { if case .pin(_, let owners) = owner { owners } else { [] } }

    var chargedOwners: Set<String> { stacks.chargedOwners.union(ownChargedOwners) }

    /// The owners whose removed pins keep the shards; empty while a pin or a draft has them.
    var removedOwners: Set<String> {
        guard !isPinned else { return [] }
        guard case .removedPin(_, let own?) = owner else { return stacks.removedOwners }
        return stacks.removedOwners.union([own])
    }

    var sealedCount: Int { entries.count - reservedNumbers.count }

    var reservations: [Reservation] {
        reservedNumbers.sorted().compactMap { number -> Reservation? in
            if case .reserved(let reservation) = entries[number] { reservation } else { nil }
        }
    }

    mutating func reserveCapacity(_ count: Int) { entries.reserveCapacity(count) }

    /// Replaces an entry, or appends the next one.
    mutating func set(_ entry: Entry, at number: Int) {
        entries.set(entry, at: number)
        if case .reserved = entry {
            reservedNumbers.insert(number)
        } else {
            reservedNumbers.remove(number)
        }
    }

    mutating func count(_ shard: ShardDescription, times: Int128) {
        payloadByteCount += times * Int128(shard.payloadByteCount)
        blockCount += times * Int128(shard.blockCount)
    }

    mutating func popLast() -> Entry? {
        reservedNumbers.remove(entries.count - 1)
        return entries.popLast()
    }
}

extension RootRecord {
    func manifestOwner(of layout: ShardLayout, isPinned: Bool) -> Manifest.Owner {
        guard isPinned else { return .removedPin(root, owner: owner) }
        if let claims = layout.claims { return .pin(root, chargedOwners: claims.owners) }
        let isPermanent = layout.upload == upload || !layout.hasOnlyReachableBlocks
        let token = isPermanent ? layout.chargedToken ?? owner : nil
        return .pin(root, chargedOwners: token.map { [$0] } ?? [])
    }
}
