import Multiformats

/// Claims with their datasets and owners, as saved outside the state for recovery.
package struct SavedCatalog: Equatable, Sendable {
    package var claims: [Claim] = []
    package var datasets: [Dataset] = []
    package var owners: [OwnerRecord] = []

    package init() {}
}

extension SavedCatalog: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("claims", claims)
        fields.put("datasets", datasets)
        fields.put("owners", owners)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "saved catalog")
        claims = try fields.take("claims")
        datasets = try fields.take("datasets")
        owners = try fields.take("owners")
        try fields.finish()
    }
}

extension SavedCatalog {
    /// Whether these are claims on one root, and each version has its dataset.
    func describes(_ root: CID) -> Bool {
        let numbers = 1..<1 << 62
        let known = Set(datasets.map(\.id))
        return !claims.isEmpty
            && claims.allSatisfy { claim in
                guard claim.root == root, claim.rank < numbers.upperBound else { return false }
                guard let version = claim.version else { return claim.options.name.isEmpty }
                return known.contains(version.dataset) && numbers.contains(version.number)
            }
    }
}

extension PinsetState {
    /// The claims on a root; `nil` before cluster version 3.
    package func savedCatalog(of root: CID) -> SavedCatalog? {
        guard hasClaims else { return nil }
        var saved = SavedCatalog()
        saved.claims = claims(on: root)
        saved.datasets = Set(saved.claims.compactMap(\.version?.dataset)).sorted()
            .compactMap { dataset($0) }
        saved.owners = Set(saved.claims.compactMap(\.owner)).sorted().compactMap { owner($0) }
        return saved
    }
}

extension Claim {
    /// A claim for a pin that was saved without one. It is not a version yet.
    package init(_ id: ClaimID, for pin: SavedPin) {
        self.init(
            id: id, root: pin.record.root, options: pin.record.options,
            createdAt: pin.record.pinnedAt, author: pin.record.owner, rank: id.rawValue)
        options.expectedByteCount = nil
        content = pin.record.content
        wasShared = pin.record.isShared || pin.record.hasOtherNames
        removal = pin.removedUntil.map { Removal(until: $0, index: .beforeFirst) }
    }

    /// Makes the claim a version of a dataset, which records that the number is in use.
    package mutating func join(_ dataset: inout Dataset, as number: Int) {
        // Recovery also assigns the numbers that the dataset has already recorded.
        _ = dataset.use(number: number)
        version = version ?? Version(dataset: dataset.id, number: number)
        version?.dataset = dataset.id
        version?.number = number
        options.name = dataset.name
        options.owner = dataset.owner
    }
}

extension Dataset {
    /// An empty dataset with the name, owner and options of a claim.
    package init(_ id: DatasetID, for claim: Claim) {
        self.init(
            id: id, name: claim.options.name, owner: claim.owner, createdAt: claim.createdAt,
            policy: DatasetPolicy(continuing: claim.options))
    }
}

extension ShardLayout {
    /// The claims that need the layout's unreachable CAR blocks.
    package var keepers: [ClaimID] {
        get { claims?.keepers ?? [] }
        set { claims = LayoutClaims(keepers: newValue) }
    }
}
