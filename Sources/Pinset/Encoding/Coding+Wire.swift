import Multiformats
import ShardPlanner

extension ErasureScheme: WireValue {
    var wire: CBOR { [dataCount, parityCount].wire }

    init(wire: CBOR) throws(WireError) {
        let counts = try [Int](wire: wire)
        guard counts.count == 2 else { throw .badValue(what: "an erasure code") }
        do {
            self = try ErasureScheme(dataCount: counts[0], parityCount: counts[1])
        } catch {
            throw .badValue(what: "an erasure code")
        }
    }
}

extension ShardCoding: WireValue {
    var wire: CBOR { .array([scheme.wire, fragments.wire]) }

    init(wire: CBOR) throws(WireError) {
        var arguments = ArgumentReader(wire.arrayValue ?? [], "a coding")
        scheme = try arguments.take()
        fragments = try arguments.take()
        try arguments.finish()
        guard fragments.count == scheme.fragmentCount else { throw .badValue(what: "a coding") }
    }
}

extension CodedShard: WireValue {
    var wire: CBOR { .array([shard.wire, fragments.wire, receipts.wire]) }

    init(wire: CBOR) throws(WireError) {
        var arguments = ArgumentReader(wire.arrayValue ?? [], "a coded shard")
        shard = try arguments.take()
        fragments = try arguments.take()
        receipts = try arguments.take()
        try arguments.finish()
    }
}

extension RepairRequest: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("shard", shard)
        fields.put("targets", targets)
        fields.put("coordinator", coordinator)
        fields.put("cause", optional: cause)
        if case .encode(let scheme, let byteCount) = kind {
            fields.put("erasure", scheme)
            fields.put("bytes", byteCount)
        } else {
            fields.put("move", kind == .move)
        }
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "repair request")
        shard = try fields.take("shard")
        targets = try fields.take("targets")
        coordinator = try fields.take("coordinator")
        cause = try fields.takeOptional("cause")
        if let scheme: ErasureScheme = try fields.takeOptional("erasure") {
            kind = .encode(scheme, fragmentByteCount: try fields.takeCount("bytes"))
        } else {
            let isMove: Bool = try fields.take("move")
            kind = isMove ? .move : .copy
        }
        try fields.finish()
    }
}
