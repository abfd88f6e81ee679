import Multiformats
import ShardPlanner

// The commands on layers, and the commands and rows of drafts.

extension SealedUpload: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("root", root)
        fields.put("shards", shardCount)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "sealed upload")
        upload = try fields.take("upload")
        root = try fields.take("root")
        shardCount = try fields.takeCount("shards")
        try fields.finish()
    }
}

extension Composition: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("shares", sharesLayers)
        fields.put("keepsNew", flag: keepsNewBlocks)
        fields.put("absorbed", nonEmpty: absorbed)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "composition")
        sharesLayers = try fields.take("shares")
        keepsNewBlocks = try fields.takeOptional("keepsNew") ?? false
        absorbed = try fields.takeOptional("absorbed") ?? []
        try fields.finish()
    }
}

extension LayerSwitch: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("root", root)
        fields.put("shards", shardCount)
        fields.put("holders", optional: holders)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "layer switch")
        upload = try fields.take("upload")
        root = try fields.take("root")
        shardCount = try fields.takeCount("shards")
        holders = try fields.takeOptional("holders")
        try fields.finish()
    }
}

extension DraftID: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("dataset", dataset)
        fields.put("name", name)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "draft ID")
        dataset = try fields.take("dataset")
        name = try fields.take("name")
        try fields.finish()
    }
}

extension Draft: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("id", id)
        fields.put("createdAt", createdAt)
        fields.put("updatedAt", updatedAt)
        fields.put("cidOptions", optional: cidOptions)
        fields.put("writes", writes)
        fields.put("temporary", flag: isTemporary)
        fields.put("committedRoot", optional: lastCommit?.root)
        fields.put("committedAt", optional: lastCommit?.time)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "draft")
        id = try fields.take("id")
        createdAt = try fields.take("createdAt")
        updatedAt = try fields.take("updatedAt")
        cidOptions = try fields.takeOptional("cidOptions")
        writes = try fields.take("writes")
        isTemporary = try fields.takeOptional("temporary") ?? false
        if let root: CID = try fields.takeOptional("committedRoot") {
            lastCommit = PartialCommit(root: root, time: try fields.take("committedAt"))
        }
        try fields.finish()
    }
}

extension DraftWrite: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("id", id)
        fields.put("run", run)
        fields.put("layers", layers)
        fields.put("first", firstSequence)
        fields.put("sequence", sequence)
        fields.put("changes", changeCount)
        fields.put("bytes", byteCount)
        fields.put("policy", policy)
        fields.put("shardLimit", optional: shardLimitByteCount)
        fields.put("deferred", optional: deferred)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "draft write")
        id = try fields.take("id")
        run = try fields.take("run")
        layers = try fields.take("layers")
        firstSequence = try fields.takeCount("first")
        sequence = try fields.takeCount("sequence")
        changeCount = try fields.takeCount("changes")
        byteCount = try fields.takeCount("bytes")
        policy = try fields.take("policy")
        shardLimitByteCount = try fields.takeOptional("shardLimit")
        deferred = try fields.takeOptional("deferred")
        try fields.finish()
    }
}

extension DraftPosition: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("version", version)
        fields.put("sequence", sequence)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "draft position")
        version = try fields.takeCount("version")
        sequence = try fields.takeCount("sequence")
        try fields.finish()
    }
}

extension KeyedRequest: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("root", root)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "keyed request")
        upload = try fields.take("upload")
        root = try fields.take("root")
        try fields.finish()
    }
}

extension DraftCommit: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("run", run)
        fields.put("shards", shardCount)
        fields.put("changes", changeCount)
        fields.put("bytes", byteCount)
        fields.put("absorbed", nonEmpty: absorbed)
        fields.put("intent", optional: intent)
        fields.put("extends", flag: extendsDraft)
        fields.put("keyed", nonEmpty: keyed)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "draft commit")
        upload = try fields.take("upload")
        run = try fields.take("run")
        shardCount = try fields.takeCount("shards")
        changeCount = try fields.takeCount("changes")
        byteCount = try fields.takeCount("bytes")
        absorbed = try fields.takeOptional("absorbed") ?? []
        intent = try fields.takeOptional("intent")
        extendsDraft = try fields.takeOptional("extends") ?? false
        keyed = try fields.takeOptional("keyed") ?? []
        try fields.finish()
    }
}
