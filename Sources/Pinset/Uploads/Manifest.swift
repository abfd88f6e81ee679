import Multiformats
import ShardPlanner

/// The shards of an upload, a layout or an index, numbered without gaps.
struct Manifest: Equatable, Sendable {
    enum Entry: Equatable, Sendable {
        /// Indirect, so that this large and short-lived case does not widen sealed entries.
        indirect case reserved(Reservation)
        case sealed(CID)
        /// A cancelled reservation in a manifest that is being released.
        case vacant

        var shard: CID? { if case .sealed(let cid) = self { cid } else { nil } }
    }

    /// What keeps the shards.
    enum Owner: Equatable, Sendable {
        case upload(wantsRepair: Bool)
        case pin(CID, chargedOwners: [String])
        case removedPin(CID)
        /// The manifest is the index of this layout or open upload.
        case layout(UploadID)
        /// The pin is gone, but an open upload may still reuse the shards.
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
    private(set) var entries: [Entry] = []
    private(set) var reservedNumbers: Set<Int> = []

    init(policy: AllocationPolicy, owner: Owner, isIndex: Bool = false) {
        self.policy = policy
        self.owner = owner
        self.isIndex = isIndex
    }

    init(opening options: UploadOptions) {
        // An upload without a shard limit ends right after its only shard is sealed.
        let isLong = options.shardLimitByteCount != nil || options.base != nil
        self.init(
            policy: options.policy, owner: .upload(wantsRepair: isLong),
            isIndex: options.purpose == .index)
    }

    /// The pinned or restorable root whose content this is.
    var root: CID? {
        switch owner {
        case .pin(let root, _), .removedPin(let root): root
        case .upload, .layout, .base, .releasing: nil
        }
    }

    /// Every policy that the shards must satisfy.
    var policies: [AllocationPolicy] { claimPolicies.isEmpty ? [policy] : claimPolicies }

    var sealedCount: Int { entries.count - reservedNumbers.count }

    var reservations: [Reservation] {
        reservedNumbers.sorted().compactMap { number -> Reservation? in
            if case .reserved(let reservation) = entries[number] { reservation } else { nil }
        }
    }

    /// Replaces an entry, or appends the next one.
    mutating func set(_ entry: Entry, at number: Int) {
        if number == entries.count { entries.append(entry) } else { entries[number] = entry }
        if case .reserved = entry {
            reservedNumbers.insert(number)
        } else {
            reservedNumbers.remove(number)
        }
    }

    mutating func popLast() -> Entry? {
        reservedNumbers.remove(entries.count - 1)
        return entries.popLast()
    }
}

extension RootRecord {
    func manifestOwner(of layout: ShardLayout, isPinned: Bool) -> Manifest.Owner {
        guard isPinned else { return .removedPin(root) }
        if let claims = layout.claims { return .pin(root, chargedOwners: claims.owners) }
        let isPermanent = layout.upload == upload || !layout.hasOnlyReachableBlocks
        let token = isPermanent ? layout.chargedToken ?? owner : nil
        return .pin(root, chargedOwners: token.map { [$0] } ?? [])
    }
}
