import Multiformats
import ShardPlanner

/// A list of the command's number and its values. Numbers are never used again.
extension ImportCommand: WireValue {
    var wire: CBOR {
        let items: [CBOR] =
            switch self {
            case .start(let request, let list): [1.wire, request.wire, list?.wire ?? .null]
            case .claim(let id, let peer, let lease): [2.wire, id.wire, peer.wire, lease.wire]
            case .progress(let id, let lease, let count): [3.wire, id.wire, lease.wire, count.wire]
            case .complete(let id, let lease, let write, let report):
                [4.wire, id.wire, lease.wire, write?.wire ?? .null, report.wire]
            case .release(let id, let lease, let error):
                [5.wire, id.wire, lease.wire, error?.wire ?? .null]
            case .fail(let id, let lease, let code, let message):
                [6.wire, id.wire, lease?.wire ?? .null, code.wire, message.wire]
            case .cancel(let id): [7.wire, id.wire]
            case .throttled(let id, let lease, let reason):
                [8.wire, id.wire, lease.wire, reason?.wire ?? .null]
            }
        return .array(items)
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "import command")
        switch try values.take() as Int {
        case 1: self = try .start(values.take(), list: values.takeNullable())
        case 2: self = try .claim(values.take(), values.take(), lease: values.take())
        case 3: self = try .progress(values.take(), lease: values.take(), values.take())
        case 4:
            self = try .complete(
                values.take(), lease: values.take(), values.takeNullable(), values.take())
        case 5:
            self = try .release(values.take(), lease: values.take(), error: values.takeNullable())
        case 6:
            self = try .fail(
                values.take(), lease: values.takeNullable(), code: values.take(),
                message: values.take())
        case 7: self = try .cancel(values.take())
        case 8:
            self = try .throttled(
                values.take(), lease: values.take(), reason: values.takeNullable())
        case let number: throw .unknownTag(what: "import command", tag: UInt64(number.magnitude))
        }
        try values.finish()
    }
}

extension ImportJob: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("request", request)
        fields.put("dataset", dataset)
        fields.put("createdAt", createdAt)
        fields.put("updatedAt", updatedAt)
        fields.put("totals", totals)
        fields.put("leases", leases)
        fields.put("next", nextTask)
        fields.put("released", releasedTasks)
        fields.put("errors", errorCount)
        fields.put("error", optional: lastError)
        fields.put("ending", optional: ending)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "import")
        request = try fields.take("request")
        dataset = try fields.take("dataset")
        createdAt = try fields.take("createdAt")
        updatedAt = try fields.take("updatedAt")
        totals = try fields.take("totals")
        leases = try fields.take("leases")
        nextTask = try fields.takeSerial("next") ?? 0
        releasedTasks = try fields.take("released")
        errorCount = try fields.takeSerial("errors") ?? 0
        lastError = try fields.takeOptional("error")
        ending = try fields.takeOptional("ending")
        try fields.finish()
    }
}

extension ImportRequest: WireValue {
    var wire: CBOR {
        .array([id.wire, options.wire, source.wire, parameters.wire, draft.wire, keepsGoing.wire])
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "import request")
        try self.init(
            id: values.take(), options: values.take(), source: values.take(),
            parameters: values.take(), draft: values.take(), keepsGoing: values.take())
        try values.finish()
    }
}

extension ImportJob.Lease: WireValue {
    var wire: CBOR { .array([id.wire, task.wire, peer.wire, progress.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "lease of an import")
        try self.init(
            id: values.take(), task: values.take(), peer: values.take(), progress: values.take())
        try values.finish()
    }
}

extension ImportJob.Ending: WireValue {
    var wire: CBOR {
        switch self {
        case .done(let version, let root, let isNew):
            .array([1.wire, version.wire, root.wire, isNew.wire])
        case .incomplete: .array([2.wire])
        case .failed(let code, let message): .array([3.wire, code.wire, message.wire])
        case .cancelled: .array([4.wire])
        }
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "ending of an import")
        switch try values.take() as Int {
        case 1: self = try .done(version: values.take(), root: values.take(), isNew: values.take())
        case 2: self = .incomplete
        case 3: self = try .failed(code: values.take(), message: values.take())
        case 4: self = .cancelled
        case let number: throw .unknownTag(what: "import ending", tag: UInt64(number.magnitude))
        }
        try values.finish()
    }
}

extension ImportReport: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("units", unitCount)
        fields.put("joins", joinCount)
        fields.put("planned", planned)
        fields.put("fetched", fetched)
        fields.put("unchanged", unchangedCount)
        fields.put("compared", optional: compared)
        fields.put("removed", removedCount)
        fields.put("failed", failed)
        fields.put("skipped", skipped)
        fields.put("warned", optional: warned.count > 0 ? warned : nil)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "import report")
        unitCount = try fields.takeSerial("units") ?? 0
        joinCount = try fields.takeSerial("joins") ?? 0
        planned = try fields.take("planned")
        fetched = try fields.take("fetched")
        unchangedCount = try fields.takeCount("unchanged")
        compared = try fields.takeOptional("compared")
        removedCount = try fields.takeCount("removed")
        failed = try fields.take("failed")
        skipped = try fields.take("skipped")
        warned = try fields.takeOptional("warned") ?? ImportOmissions()
        try fields.finish()
    }
}

extension ImportCount: WireValue {
    var wire: CBOR { [objectCount, byteCount].wire }

    init(wire: CBOR) throws(WireError) {
        let counts = try [Int](wire: wire)
        guard counts.count == 2, counts.allSatisfy({ $0 >= 0 }) else {
            throw .badValue(what: "counts of an import")
        }
        self.init(objectCount: counts[0], byteCount: counts[1])
    }
}

extension ImportOmissions: WireValue {
    var wire: CBOR { .array([count.wire, items.map { [$0.path, $0.reason] }.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "omissions of an import")
        count = try values.take()
        for texts: [String] in try values.take() as [[String]] {
            guard texts.count == 2 else { throw .badValue(what: "omission of an import") }
            items.append(Item(path: texts[0], reason: texts[1]))
        }
        try values.finish()
    }
}
