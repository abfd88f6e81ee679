import Multiformats
import ShardPlanner

extension UploadLease: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("seconds", seconds)
        fields.put("firstReused", optional: firstReusedNumber)
        fields.put("fencedAt", optional: fence?.at)
        fields.put("reason", optional: fence?.reason)
        fields.put("successor", optional: fence?.successor)
        fields.put("group", optional: group)
        fields.put("hasNodes", optional: hasNodes ? true : nil)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "upload lease")
        seconds = try fields.takeCount("seconds")
        firstReusedNumber = try fields.takeSerial("firstReused")
        if let at: LogTime = try fields.takeOptional("fencedAt") {
            fence = Fence(
                reason: try fields.take("reason"), at: at,
                successor: try fields.takeOptional("successor"))
        }
        group = try fields.takeOptional("group")
        hasNodes = try fields.takeOptional("hasNodes") ?? false
        try fields.finish()
    }
}

/// The list `[number, upload, arguments...]`. Numbers are never reused.
extension LeaseCommand: WireValue {
    var wire: CBOR {
        switch self {
        case .open(let id, let options, let seconds):
            .array([1.wire, id.wire, options.wire, seconds.wire])
        case .grant(let id, let seconds): .array([2.wire, id.wire, seconds.wire])
        case .releaseReservations(let id): .array([3.wire, id.wire])
        case .fence(let id, let reason): .array([4.wire, id.wire, reason.wire])
        case .discard(let id, let reason, let since):
            .array([5.wire, id.wire, reason.wire, since?.wire ?? .null])
        case .join(let id, let options, let leader):
            .array([6.wire, id.wire, options.wire, leader.wire])
        case .releaseShards(let id, let shards): .array([7.wire, id.wire, shards.wire])
        case .noteNodes(let id): .array([8.wire, id.wire])
        }
    }

    init(wire: CBOR) throws(WireError) {
        let what = "lease command"
        guard let items = wire.arrayValue, let tag = items.first?.unsignedValue else {
            throw .badValue(what: what)
        }
        var arguments = ArgumentReader(items.dropFirst(), what)
        let id: UploadID = try arguments.take()
        func takeSeconds() throws(WireError) -> Int {
            let seconds: Int = try arguments.take()
            guard seconds >= 0 else { throw .badValue(what: what) }
            return seconds
        }
        switch tag {
        case 1: self = .open(id, try arguments.take(), leaseSeconds: try takeSeconds())
        case 2: self = .grant(id, leaseSeconds: try takeSeconds())
        case 3: self = .releaseReservations(id)
        case 4: self = .fence(id, reason: try arguments.take())
        case 5:
            self = .discard(
                id, reason: try arguments.take(), waitingSince: try arguments.takeNullable())
        case 6: self = .join(id, try arguments.take(), leader: try arguments.take())
        case 7: self = .releaseShards(id, try arguments.take())
        case 8: self = .noteNodes(id)
        default: throw .unknownTag(what: what, tag: tag)
        }
        try arguments.finish()
    }
}
