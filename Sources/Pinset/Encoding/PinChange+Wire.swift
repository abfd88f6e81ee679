import Multiformats
import ShardPlanner

extension PinCaller: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("token", optional: token)
        fields.put("admin", isAdmin)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "caller")
        token = try fields.takeOptional("token")
        isAdmin = try fields.take("admin")
        try fields.finish()
    }
}

extension AddIntent: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("admin", isAdmin)
        fields.put("setsMin", setsReplicationMin)
        fields.put("setsMax", setsReplicationMax)
        fields.put("onlyReachable", hasOnlyReachableBlocks)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "add intent")
        isAdmin = try fields.take("admin")
        setsReplicationMin = try fields.take("setsMin")
        setsReplicationMax = try fields.take("setsMax")
        hasOnlyReachableBlocks = try fields.take("onlyReachable")
        try fields.finish()
    }
}

extension PinChange.Expiry: WireValue {
    var wire: CBOR {
        switch self {
        case .never: .null
        case .at(let time): time.wire
        }
    }

    init(wire: CBOR) throws(WireError) {
        self = wire.isNull ? .never : .at(try LogTime(wire: wire))
    }
}

extension PinChange: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("name", optional: name)
        fields.put("min", optional: replicationMin)
        fields.put("max", optional: replicationMax)
        fields.put("erasure", optional: erasure)
        fields.put("minFragments", optional: minimumFragments)
        fields.put("automatic", flag: isAutomatic)
        fields.put("allocations", optional: allocations)
        fields.put("expiry", optional: expiry)
        fields.put("origins", optional: origins)
        fields.put("metadata", metadata)
        fields.put("unset", removedMetadataKeys)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "pin change")
        name = try fields.takeOptional("name")
        replicationMin = try fields.takeOptional("min")
        replicationMax = try fields.takeOptional("max")
        erasure = try fields.takeOptional("erasure")
        minimumFragments = try fields.takeOptional("minFragments")
        isAutomatic = try fields.takeOptional("automatic") ?? false
        allocations = try fields.takeOptional("allocations")
        expiry = try fields.takeOptional("expiry")
        origins = try fields.takeOptional("origins")
        metadata = try fields.take("metadata")
        removedMetadataKeys = try fields.take("unset")
        try fields.finish()
    }
}
