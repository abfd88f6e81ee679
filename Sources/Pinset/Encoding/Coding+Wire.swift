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

extension FragmentFormat: WireValue {
    var wire: CBOR { Int(rawValue).wire }

    init(wire: CBOR) throws(WireError) {
        guard let number = UInt8(exactly: try Int(wire: wire)), let format = Self(rawValue: number)
        else { throw .badValue(what: "a fragment format") }
        self = format
    }

    /// The last items of an array that names a format. Format 1 has none.
    fileprivate var trailingItems: [CBOR] { self == .sha256Cells ? [] : [wire] }

    fileprivate init(trailingItems items: some Collection<CBOR>) throws(WireError) {
        self = .sha256Cells
        if let item = items.first { self = try FragmentFormat(wire: item) }
        guard items.count == trailingItems.count else { throw .badValue(what: "a fragment format") }
    }
}

extension FragmentCode: WireValue {
    var wire: CBOR {
        .array([scheme.dataCount.wire, scheme.parityCount.wire] + format.trailingItems)
    }

    init(wire: CBOR) throws(WireError) {
        let items = wire.arrayValue ?? []
        let scheme = try ErasureScheme(wire: .array(Array(items.prefix(2))))
        self.init(scheme, format: try FragmentFormat(trailingItems: items.dropFirst(2)))
    }
}

extension ShardCoding: WireValue {
    var wire: CBOR { .array([code.wire, fragments.wire]) }

    init(wire: CBOR) throws(WireError) {
        var arguments = ArgumentReader(wire.arrayValue ?? [], "a coding")
        code = try arguments.take()
        fragments = try arguments.take()
        try arguments.finish()
        guard fragments.count == code.scheme.fragmentCount else {
            throw .badValue(what: "a coding")
        }
    }
}

extension CodedShard: WireValue {
    var wire: CBOR { .array([shard.wire, fragments.wire, receipts.wire] + format.trailingItems) }

    init(wire: CBOR) throws(WireError) {
        let items = wire.arrayValue ?? []
        var arguments = ArgumentReader(items.prefix(3), "a coded shard")
        shard = try arguments.take()
        fragments = try arguments.take()
        receipts = try arguments.take()
        format = try FragmentFormat(trailingItems: items.dropFirst(3))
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
