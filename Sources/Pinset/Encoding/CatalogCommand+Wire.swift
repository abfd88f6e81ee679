import Multiformats

/// A list of the command's number and its values. Numbers are never used again.
extension CatalogCommand: WireValue {
    var wire: CBOR {
        let items: [CBOR] =
            switch self {
            case .claimRoot(let root, let options, let intent):
                [1.wire, root.wire, options.wire, intent.wire]
            case .updateClaims(let ids, let change, let mayRemove):
                [2.wire, ids.wire, change.wire, mayRemove.wire]
            case .removeClaims(let ids, let end, let kept):
                [3.wire, ids.wire, end?.wire ?? .null, kept.wire]
            case .restoreClaims(let ids): [4.wire, ids.wire]
            case .lockClaims(let ids, let end, let duration):
                [30.wire, ids.wire, end.wire, duration?.wire ?? .null]
            case .addTag(let id, let tag): [5.wire, id.wire, tag.wire]
            case .removeTag(let id, let tag): [6.wire, id.wire, tag.wire]
            case .changeDataset(let id, let change): [7.wire, id.wire, change.wire]
            case .renameDataset(let id, let name): [8.wire, id.wire, name.wire]
            case .transferDataset(let id, let owner): [9.wire, id.wire, owner?.wire ?? .null]
            case .removeDataset(let id, let end): [10.wire, id.wire, end?.wire ?? .null]
            case .registerOwner(let name, let token): [11.wire, name.wire, token.wire]
            case .rotateToken(let id, let successor, let end):
                [12.wire, id.wire, successor.wire, end.wire]
            case .createDataset(let name, let owner): [13.wire, name.wire, owner?.wire ?? .null]
            case .writeDraft(let commit, let position):
                [14.wire, commit.wire, position?.wire ?? .null]
            case .mergeDraft(let id, let commit): [15.wire, id.wire, commit.wire]
            case .discardDraft(let id, let sequence): [16.wire, id.wire, sequence?.wire ?? .null]
            case .switchLayers(let layers, let layouts, let retiring):
                [17.wire, layers.wire, layouts.wire, retiring.wire]
            case .openAndReserve(let id, let options, let byteCount):
                [18.wire, id.wire, options.wire, byteCount.wire]
            case .confirmDrops(let peer, let drops): [19.wire, peer.wire, drops.wire]
            case .sealLastShard(let seal): [20.wire, seal.wire]
            case .claimVersion(let root, let options, let intent, let attributes):
                [21.wire, root.wire, options.wire, intent.wire, attributes.wire]
            case .setAttributes(let id, let change): [22.wire, id.wire, change.wire]
            case .amendAttributes(let id, let change): [23.wire, id.wire, change.wire]
            case .importing(let command): [38.wire, command.wire]
            case .takeIn(let change): [39.wire, change.wire]
            case .redate(let id, let paths, let cause):
                [40.wire, id.wire, paths.map(WirePath.init).wire, cause?.wire ?? .null]
            case .mergeAttributes(let id, let change): [41.wire, id.wire, change.wire]
            case .keepingNamesUnique(let command): [50.wire, command.wire]
            case .adaptRedundancy(let settled): [60.wire, settled.wire]
            case .requiring(let condition, let command): [62.wire, condition.wire, command.wire]
            }
        return .array(items)
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "catalog command")
        switch try values.take() as Int {
        case 1: self = try .claimRoot(values.take(), values.take(), values.take())
        case 2: self = try .updateClaims(values.take(), values.take(), mayRemove: values.take())
        case 3:
            self = try .removeClaims(
                values.take(), until: values.takeNullable(), keeping: values.take())
        case 4: self = try .restoreClaims(values.take())
        case 5: self = try .addTag(values.take(), values.take())
        case 6: self = try .removeTag(values.take(), values.take())
        case 7: self = try .changeDataset(values.take(), values.take())
        case 8: self = try .renameDataset(values.take(), values.take())
        case 9: self = try .transferDataset(values.take(), owner: values.takeNullable())
        case 10: self = try .removeDataset(values.take(), until: values.takeNullable())
        case 11: self = try .registerOwner(name: values.take(), token: values.take())
        case 12:
            self = try .rotateToken(
                id: values.take(), successor: values.take(), until: values.take())
        case 13: self = try .createDataset(name: values.take(), owner: values.takeNullable())
        case 14: self = try .writeDraft(values.take(), after: values.takeNullable())
        case 15: self = try .mergeDraft(values.take(), values.take())
        case 16: self = try .discardDraft(values.take(), ifSequence: values.takeNullable())
        case 17:
            self = try .switchLayers(values.take(), layouts: values.take(), retiring: values.take())
        case 18: self = try .openAndReserve(values.take(), values.take(), byteCount: values.take())
        case 19: self = try .confirmDrops(values.take(), values.take())
        case 20: self = try .sealLastShard(values.take())
        case 21:
            self = try .claimVersion(values.take(), values.take(), values.take(), values.take())
        case 22: self = try .setAttributes(values.take(), values.take())
        case 23: self = try .amendAttributes(values.take(), values.take())
        case 38: self = try .importing(values.take())
        case 39: self = try .takeIn(values.take())
        case 40:
            self = try .redate(
                values.take(), paths: (values.take() as [WirePath]).map(\.bytes),
                at: values.takeNullable())
        case 41: self = try .mergeAttributes(values.take(), values.take())
        case 50: self = try .keepingNamesUnique(values.take())
        case 60: self = try .adaptRedundancy(settled: values.take())
        case 62: self = try .requiring(values.take(), values.take())
        case 30:
            self = try .lockClaims(
                values.take(), until: values.take(),
                duration: (values.takeNullable() as ClaimID?)?.rawValue)
        case let number: throw .unknownTag(what: "catalog command", tag: UInt64(number.magnitude))
        }
        try values.finish()
    }
}

extension DatasetCondition: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("dataset", dataset)
        fields.put("newest", optional: newestVersion)
        fields.put("lastNumber", optional: lastNumber)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "dataset condition")
        try self.init(
            fields.take("dataset"), newestVersion: fields.takeOptional("newest"),
            lastNumber: fields.takeOptional("lastNumber"))
        try fields.finish()
    }
}

extension DroppedShard: WireValue {
    var wire: CBOR { .array([shard.wire, generation.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "dropped shard")
        try self.init(shard: values.take(), generation: values.take())
        try values.finish()
    }
}

extension CatalogRefusal: WireValue {
    var wire: CBOR {
        let items: [CBOR] =
            switch self {
            case .claimChanged: [1.wire]
            case .versionConflict(let name, let expected, let newest):
                [2.wire, name.wire, expected.wire, newest.wire]
            case .numberUnavailable(let number): [3.wire, number.wire]
            case .tagged(let reference, let tag): [4.wire, reference.wire, tag.wire]
            case .tagExists(let tag, let reference): [5.wire, tag.wire, reference.wire]
            case .invalidTag(let tag): [6.wire, tag.wire]
            case .unknownTag(let tag): [7.wire, tag.wire]
            case .tooManyTags(let reference): [8.wire, reference.wire]
            case .nameTaken(let name): [9.wire, name.wire]
            case .needsName: [10.wire]
            case .tooLong(let field, let count, let limit):
                [11.wire, field.wire, count.wire, limit.wire]
            case .needsManageScope(let reference): [12.wire, reference.wire]
            case .unknownToken(let id): [13.wire, id.wire]
            case .restrictedAdmin: [14.wire]
            case .draftChanged: [15.wire]
            case .draftFull(let name): [16.wire, name.wire]
            case .invalidDraft(let name): [17.wire, name.wire]
            case .cidOptionsDiffer(let draft, let expected): [18.wire, draft.wire, expected.wire]
            case .hasDraft(let dataset, let draft): [19.wire, dataset.wire, draft.wire]
            case .datasetGone(let name): [20.wire, name.wire]
            case .editInProgress: [21.wire]
            case .tooManyEmptyDatasets: [22.wire]
            case .locked(let reference, let end): [30.wire, reference.wire, end.wire]
            case .holdsLockedData(let holder): [31.wire, holder.wire]
            case .drainWeakensLock(let reference): [32.wire, reference.wire]
            case .nameOfOtherOwner(let name, let owner): [50.wire, name.wire, owner.wire]
            case .lowersRedundancy(let reference): [57.wire, reference.wire]
            }
        return .array(items)
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "catalog refusal")
        switch try values.take() as Int {
        case 1: self = .claimChanged
        case 2:
            self = try .versionConflict(
                dataset: values.take(), expected: values.take(), newest: values.take())
        case 3: self = try .numberUnavailable(values.take())
        case 4: self = try .tagged(reference: values.take(), tag: values.take())
        case 5: self = try .tagExists(tag: values.take(), reference: values.take())
        case 6: self = try .invalidTag(values.take())
        case 7: self = try .unknownTag(values.take())
        case 8: self = try .tooManyTags(reference: values.take())
        case 9: self = try .nameTaken(values.take())
        case 10: self = .needsName
        case 11:
            self = try .tooLong(
                field: values.take(), byteCount: values.take(), limit: values.take())
        case 12: self = try .needsManageScope(reference: values.take())
        case 13: self = try .unknownToken(values.take())
        case 14: self = .restrictedAdmin
        case 15: self = .draftChanged
        case 16: self = try .draftFull(values.take())
        case 17: self = try .invalidDraft(values.take())
        case 18: self = try .cidOptionsDiffer(draft: values.take(), expected: values.take())
        case 19: self = try .hasDraft(dataset: values.take(), draft: values.take())
        case 20: self = try .datasetGone(values.take())
        case 21: self = .editInProgress
        case 22: self = .tooManyEmptyDatasets
        case 30: self = try .locked(reference: values.take(), until: values.take())
        case 31: self = try .holdsLockedData(values.take())
        case 32: self = try .drainWeakensLock(reference: values.take())
        case 50: self = try .nameOfOtherOwner(values.take(), owner: values.take())
        case 57: self = try .lowersRedundancy(reference: values.take())
        case let number: throw .unknownTag(what: "catalog refusal", tag: UInt64(number.magnitude))
        }
        try values.finish()
    }
}

extension TokenRecord: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("digest", bytes: digest)
        put(into: &fields)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "token")
        try self.init(digest: Self.checked(digest: fields.takeBytes("digest")), from: &fields)
        try fields.finish()
    }
}
