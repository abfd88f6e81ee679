import Multiformats

/// A change that a late disk has and the state lacks. It keeps the log positions of the original,
/// because a copy is not a change. Needs cluster version 5.
package enum LateChange: Equatable, Sendable {
    /// Has other tags, another lock or another removal.
    case claim(Claim, replacing: Claim)
    /// The writes with these sequences were committed or discarded.
    case endedWrites(DraftID, [Int])
    /// Refused if the dataset has a live version or a draft.
    case deletedDataset(DatasetID)
    case quota(OwnerRecord)
}

extension PinsetState {
    mutating func perform(_ change: LateChange) throws(Refusal) {
        catalog.changePosition = nil
        switch change {
        case .claim(let new, let old): try replace(old, with: new)
        case .endedWrites(let id, let sequences):
            guard var draft = draft(id) else { throw .catalog(.draftChanged) }
            draft.writes.removeAll { sequences.contains($0.sequence) }
            save(draft)
        case .deletedDataset(let id):
            guard version(.latest, of: id) == nil else { throw .catalog(.claimChanged) }
            _ = try removeDataset(id, until: .zero)
        case .quota(let owner): resumeQuota(of: owner)
        }
    }

    private mutating func replace(_ old: Claim, with new: Claim) throws(Refusal) {
        var checked = new
        checked.applyProtection()
        guard claim(old.id) == old, checked == new, (new.id, new.root) == (old.id, old.root),
            new.reference == old.reference, new.attributeLayers == old.attributeLayers
        else { throw .catalog(.claimChanged) }
        for tag in new.version?.tags ?? [] {
            guard let dataset = new.version?.dataset, let holder = version(.tag(tag), of: dataset),
                holder.id != new.id
            else { continue }
            throw .catalog(.tagExists(tag: tag, reference: holder.reference))
        }
        catalog.save(new)
        if new.isLive, var dataset = dataset(of: new), dataset.isRemoved {
            dataset.isRemoved = false
            catalog.save(dataset)
        }
        settle([old])
    }
}

extension LateChange: WireValue {
    var wire: CBOR {
        let items: [CBOR] =
            switch self {
            case .claim(let new, let old): [1.wire, new.wire, old.wire]
            case .endedWrites(let id, let sequences): [2.wire, id.wire, sequences.wire]
            case .deletedDataset(let id): [3.wire, id.wire]
            case .quota(let owner): [4.wire, owner.wire]
            }
        return .array(items)
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "late change")
        switch try values.take() as Int {
        case 1: self = try .claim(values.take(), replacing: values.take())
        case 2: self = try .endedWrites(values.take(), values.take())
        case 3: self = try .deletedDataset(values.take())
        case 4: self = try .quota(values.take())
        case let number: throw .unknownTag(what: "late change", tag: UInt64(number.magnitude))
        }
        try values.finish()
    }
}
