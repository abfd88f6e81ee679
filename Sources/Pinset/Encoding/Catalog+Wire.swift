import Multiformats
import ShardPlanner

// The rows of datasets and owners, and their parts.

extension ClaimID: WireValue {
    var wire: CBOR { rawValue.wire }

    init(wire: CBOR) throws(WireError) { rawValue = try Int(serial: wire) }
}

extension DatasetID: WireValue {
    var wire: CBOR { rawValue.wire }

    init(wire: CBOR) throws(WireError) { rawValue = try Int(serial: wire) }
}

extension Int {
    /// A number from 0 up that can be incremented without overflow.
    init(serial wire: CBOR) throws(WireError) {
        self = try Int(wire: wire)
        guard (0..<1 << 62).contains(self) else { throw .badValue(what: "a serial number") }
    }
}

extension FieldReader {
    mutating func takeSerial(_ key: String) throws(WireError) -> Int? {
        (try takeOptional(key) as ClaimID?)?.rawValue
    }
}

extension FieldWriter {
    /// Writes the field only if it is not empty.
    mutating func put(_ key: String, nonEmpty value: some WireValue & Collection) {
        if !value.isEmpty { put(key, value) }
    }
}

extension ClaimResult: WireValue {
    var wire: CBOR { .array([claim.wire, isNew.wire]) }

    init(wire: CBOR) throws(WireError) {
        var arguments = ArgumentReader(wire.arrayValue ?? [], "claim result")
        claim = try arguments.take()
        isNew = try arguments.take()
        try arguments.finish()
    }
}

extension ClaimRequest: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("author", optional: author)
        fields.put("message", nonEmpty: message)
        fields.put("ifVersion", optional: expectedVersion)
        fields.put("batch", optional: batch)
        fields.put("cidOptions", optional: cidOptions)
        fields.put("number", optional: number)
        fields.put("createdAt", optional: createdAt)
        fields.put("setsShardLimit", flag: setsShardLimit)
        fields.put("inheritsAllocations", flag: inheritsAllocations)
        fields.put("draft", optional: draft)
        fields.put("commitsDraft", flag: commitsDraft)
        fields.put("isBatch", flag: isUnlisted)
        fields.put("dataset", optional: dataset)
        fields.put("isRemoval", flag: isRemoval)
        fields.put("isEdit", flag: isEdit)
        fields.put("conflicts", optional: conflictCount)
        fields.put("deferred", optional: deferred)
        fields.put("setsCompression", flag: setsCompression)
        fields.put("newVersion", flag: isNewVersion)
        fields.put("refusesWeaker", flag: refusesWeakerPlacement)
        fields.put("temporary", flag: isTemporary)
        fields.put("uniqueNames", flag: keepsNamesUnique)
        fields.put("keepsRedundancy", flag: keepsRedundancy)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "claim request")
        author = try fields.takeOptional("author")
        message = try fields.takeOptional("message") ?? ""
        expectedVersion = try fields.takeOptional("ifVersion")
        batch = try fields.takeOptional("batch")
        cidOptions = try fields.takeOptional("cidOptions")
        number = try fields.takeOptional("number")
        createdAt = try fields.takeOptional("createdAt")
        setsShardLimit = try fields.takeOptional("setsShardLimit") ?? false
        inheritsAllocations = try fields.takeOptional("inheritsAllocations") ?? false
        draft = try fields.takeOptional("draft")
        commitsDraft = try fields.takeOptional("commitsDraft") ?? false
        isUnlisted = try fields.takeOptional("isBatch") ?? false
        dataset = try fields.takeOptional("dataset")
        isRemoval = try fields.takeOptional("isRemoval") ?? false
        isEdit = try fields.takeOptional("isEdit") ?? false
        conflictCount = try fields.takeSerial("conflicts")
        deferred = try fields.takeOptional("deferred")
        setsCompression = try fields.takeOptional("setsCompression") ?? false
        isNewVersion = try fields.takeOptional("newVersion") ?? false
        refusesWeakerPlacement = try fields.takeOptional("refusesWeaker") ?? false
        keepsNamesUnique = try fields.takeOptional("uniqueNames") ?? false
        keepsRedundancy = try fields.takeOptional("keepsRedundancy") ?? false
        isTemporary = try fields.takeOptional("temporary") ?? false
        try fields.finish()
    }
}

extension Dataset: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("id", id)
        fields.put("name", name)
        fields.put("owner", optional: owner)
        fields.put("createdAt", createdAt)
        fields.put("policy", policy)
        fields.put("lastNumber", lastNumber)
        fields.put("gaps", nonEmpty: gaps.map { [$0.lowerBound, $0.upperBound] })
        fields.put("removed", flag: isRemoved)
        fields.put("provisional", flag: isProvisional)
        fields.put("raised", flag: isRaised)
        fields.put("reversions", optional: reversions == Reversions() ? nil : reversions)
        changes.put(into: &fields)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "dataset")
        id = try fields.take("id")
        name = try fields.take("name")
        owner = try fields.takeOptional("owner")
        createdAt = try fields.take("createdAt")
        policy = try fields.take("policy")
        lastNumber = try fields.takeSerial("lastNumber") ?? 0
        for bounds: [Int] in try fields.takeOptional("gaps") ?? [[Int]]() {
            guard bounds.count == 2, 1 <= bounds[0], bounds[0] <= bounds[1], bounds[1] < lastNumber
            else { throw .badValue(what: "dataset.gaps") }
            gaps.append(bounds[0]...bounds[1])
        }
        isRemoved = try fields.takeOptional("removed") ?? false
        isProvisional = try fields.takeOptional("provisional") ?? false
        isRaised = try fields.takeOptional("raised") ?? false
        reversions = try fields.takeOptional("reversions") ?? Reversions()
        changes = try ChangeHistory(from: &fields)
        try fields.finish()
    }
}

extension DatasetPolicy: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        let any = AllocationPolicy.replicas(upTo: 1, on: [])
        fields.put("redundancy", optional: redundancy.map { any.with($0, on: []) })
        fields.put("allocations", nonEmpty: allocations)
        fields.put("shardLimit", optional: shardLimitByteCount)
        fields.put("metadata", metadata)
        fields.put("retention", retention)
        fields.put("keepFor", optional: undoWindow)
        fields.put("lockFor", optional: lockDuration)
        fields.put("autoCommit", optional: autoCommitDelay)
        fields.put("compresses", optional: compresses)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "dataset policy")
        redundancy = (try fields.takeOptional("redundancy") as AllocationPolicy?)?.redundancy
        allocations = try fields.takeOptional("allocations") ?? []
        shardLimitByteCount = try fields.takeSerial("shardLimit")
        metadata = try fields.take("metadata")
        retention = try fields.take("retention")
        undoWindow = try fields.takeSerial("keepFor")
        lockDuration = try fields.takeSerial("lockFor")
        autoCommitDelay = try fields.takeSerial("autoCommit")
        compresses = try fields.takeOptional("compresses")
        try fields.finish()
    }
}

extension DatasetChange: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("pin", pin)
        fields.put("shardLimit", optional: shardLimitByteCount)
        fields.put("retention", optional: retention)
        fields.put("keepFor", optional: undoWindow)
        fields.put("lockFor", optional: lockDuration)
        fields.put("autoCommit", optional: autoCommitDelay)
        fields.put("compresses", optional: compresses)
        fields.put("keepsRedundancy", flag: keepsRedundancy)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "dataset change")
        pin = try fields.take("pin")
        keepsRedundancy = try fields.takeOptional("keepsRedundancy") ?? false
        shardLimitByteCount = try fields.takeSerial("shardLimit")
        retention = try fields.takeOptional("retention")
        undoWindow = try fields.takeSerial("keepFor")
        lockDuration = try fields.takeSerial("lockFor")
        autoCommitDelay = try fields.takeSerial("autoCommit")
        compresses = try fields.takeOptional("compresses")
        try fields.finish()
    }
}

extension Retention: WireValue {
    var wire: CBOR {
        ([last, daily, weekly, monthly] + (needsVersion10 ? [hourly, within] : [])).wire
    }

    init(wire: CBOR) throws(WireError) {
        let counts = try [Int](wire: wire)
        guard [4, 6].contains(counts.count), counts.allSatisfy({ $0 >= 0 }) else {
            throw .badValue(what: "retention")
        }
        self.init(last: counts[0], daily: counts[1], weekly: counts[2], monthly: counts[3])
        if counts.count == 6 { (hourly, within) = (counts[4], counts[5]) }
    }
}

extension OwnerRecord: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("id", id)
        fields.put("name", name)
        fields.put("tokens", tokens)
        fields.put("quota", optional: quotaByteCount)
        fields.put("quotaAt", optional: quotaPosition)
        fields.put("hasLostTokens", flag: hasLostTokens)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "owner")
        id = try fields.take("id")
        name = try fields.take("name")
        tokens = try fields.take("tokens")
        quotaByteCount = try fields.takeOptional("quota")
        quotaPosition = try fields.takeOptional("quotaAt")
        hasLostTokens = try fields.takeOptional("hasLostTokens") ?? false
        try fields.finish()
    }
}

extension ClaimSummary: WireValue {
    var wire: CBOR { .array([owners.wire, policies.wire]) }

    init(wire: CBOR) throws(WireError) {
        var arguments = ArgumentReader(wire.arrayValue ?? [], "claim summary")
        owners = try arguments.take()
        policies = try arguments.take()
        try arguments.finish()
    }
}

extension LayoutClaims: WireValue {
    var wire: CBOR { .array([keepers.wire, users.wire, owners.wire]) }

    init(wire: CBOR) throws(WireError) {
        var arguments = ArgumentReader(wire.arrayValue ?? [], "claims of a layout")
        keepers = try arguments.take()
        users = try arguments.take()
        owners = try arguments.take()
        try arguments.finish()
    }
}
