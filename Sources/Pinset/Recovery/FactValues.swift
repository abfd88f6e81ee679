import Multiformats

/// What has become of the ID of a claim or a dataset. IDs are never used again.
package enum CatalogFact: Equatable, Sendable {
    /// The claim exists, and its root record describes it.
    case claim
    case dataset(SavedDataset)
    case deleted

    package func fact(about id: Int, at sequence: LogIndex) -> Fact {
        let value: [UInt8] =
            switch self {
            case .claim: []
            case .dataset(let saved): saved.wire.encoded
            case .deleted: false.wire.encoded
            }
        return Fact(.catalog, key: UInt64(id), sequence: sequence, value: value)
    }

    package init(_ fact: Fact) throws(WireError) {
        if fact.value.isEmpty {
            self = .claim
        } else if fact.value == false.wire.encoded {
            self = .deleted
        } else {
            self = .dataset(try SavedDataset(wire: Wire.decode(fact.value)))
        }
    }
}

/// A dataset with its policy, and which writes have left its drafts.
package struct SavedDataset: Equatable, Sendable {
    package var dataset: Dataset
    package var owner: OwnerRecord?
    /// The last command that committed or discarded a write.
    package var draftEnd: LogIndex
    package var bounds: DraftBounds
}

/// The time at which a token ends: zero for a revoked one. The earliest holds.
package struct TokenEnd: Equatable, Sendable {
    package let digest: [UInt8]
    package let end: LogTime

    package init(digest: [UInt8], end: LogTime) { (self.digest, self.end) = (digest, end) }

    /// The key includes the time, so that a state from a backup cannot override a revocation.
    package func fact(at sequence: LogIndex) -> Fact {
        Fact(
            .token, key: BigEndian.word(digest.prefix(8)) ^ end.millisecondsSinceEpoch,
            sequence: sequence, value: BigEndian.bytes(end.millisecondsSinceEpoch) + digest)
    }

    package init(_ fact: Fact) throws(WireError) {
        end = LogTime(millisecondsSinceEpoch: BigEndian.word(fact.value.prefix(8)))
        digest = try TokenRecord.checked(digest: Array(fact.value.dropFirst(8)))
    }
}

/// Which holders there are, the modes, drains and quotas, and what earlier recoveries have seen.
package struct ClusterFact: Equatable, Sendable {
    package struct Holder: Equatable, Sendable {
        package let id: PeerID
        package let owner: PeerID
        package let name: String
    }

    package let holders: [Holder]
    package let coverage: LogCoverage
    let modes: [ClusterMode]
    let draining: [PeerID]
    /// The owners that have or had a quota.
    package let limited: [OwnerRecord]

    package init(_ state: PinsetState) {
        holders = state.holders.map { Holder(id: $0.peer, owner: $0.owner, name: $0.name) }
        coverage = state.recoveries.coverage
        modes = ClusterMode.allCases.filter(state.modes.contains)
        draining = state.holders.filter(\.isDraining).map(\.peer)
        limited = state.owners.records.values.filter {
            $0.quotaByteCount != nil || $0.quotaPosition != nil
        }
        .sorted { $0.id < $1.id }
    }

    package func fact(at sequence: LogIndex) -> Fact {
        var fields = FieldWriter()
        fields.put("holders", holders)
        coverage.put(into: &fields)
        fields.put("modes", nonEmpty: modes)
        fields.put("draining", nonEmpty: draining)
        fields.put("limited", nonEmpty: limited)
        return Fact(.cluster, key: 0, sequence: sequence, value: fields.wire.encoded)
    }

    package init(_ fact: Fact) throws(WireError) {
        var fields = try FieldReader(try Wire.decode(fact.value), "cluster fact")
        holders = try fields.take("holders")
        coverage = try LogCoverage(from: &fields)
        modes = try fields.takeOptional("modes") ?? []
        draining = try fields.takeOptional("draining") ?? []
        limited = try fields.takeOptional("limited") ?? []
        try fields.finish()
    }
}

extension ClusterFact.Holder: WireValue {
    var wire: CBOR { .array([id.wire, owner.wire, name.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "holder")
        id = try values.take()
        owner = try values.take()
        name = try values.take()
        try values.finish()
    }
}

extension SavedDataset: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("dataset", dataset)
        fields.put("owner", optional: owner)
        fields.put("draftEnd", draftEnd)
        fields.put("drafts", bounds)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "saved dataset")
        dataset = try fields.take("dataset")
        owner = try fields.takeOptional("owner")
        draftEnd = try fields.take("draftEnd")
        bounds = try fields.take("drafts")
        try fields.finish()
    }
}
