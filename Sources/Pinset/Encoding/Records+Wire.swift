import Multiformats
import ShardPlanner

/// Records as values of rows. The key of a row is not repeated in its value.
extension PeerRecord {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("name", name)
        fields.put("addresses", addresses)
        fields.put("zone", optional: zone)
        fields.put("host", optional: host)
        fields.put("storage", storageID)
        fields.put("capacity", capacityByteCount)
        fields.put("downSince", status)
        fields.put("draining", isDraining)
        fields.put("used", copiesByteCount)
        fields.put("copies", copyCount)
        fields.put("dropping", droppingByteCount)
        fields.put("reserved", reservedByteCount)
        fields.put("disk", optional: disk)
        fields.put("storesNoShards", flag: !storesShards)
        fields.put("failureDomain", optional: failureDomain)
        fields.put("maintenanceEnd", optional: maintenanceEnd)
        fields.put("demoted", flag: isDemoted)
        fields.put("rotation", optional: rotation)
        return fields.wire
    }

    init(_ peer: PeerID, rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "peer row")
        self.peer = peer
        name = try fields.take("name")
        addresses = try fields.take("addresses")
        zone = try fields.takeOptional("zone")
        host = try fields.takeOptional("host")
        storageID = try fields.take("storage")
        capacityByteCount = try fields.takeCount("capacity")
        status = try fields.take("downSince")
        isDraining = try fields.take("draining")
        copiesByteCount = try fields.takeCount("used")
        copyCount = try fields.takeCount("copies")
        droppingByteCount = try fields.takeCount("dropping")
        reservedByteCount = try fields.takeCount("reserved")
        disk = try fields.takeOptional("disk")
        storesShards = try fields.takeOptional("storesNoShards") != true
        failureDomain = try fields.takeOptional("failureDomain")
        maintenanceEnd = try fields.takeOptional("maintenanceEnd")
        isDemoted = try fields.takeOptional("demoted") == true
        rotation = try fields.takeOptional("rotation")
        try fields.finish()
    }
}

extension TokenRecord {
    static func checked(digest: [UInt8]) throws(WireError) -> [UInt8] {
        guard digest.count == 32 else { throw .badValue(what: "digest of a token") }
        return digest
    }

    var rowValue: CBOR {
        var fields = FieldWriter()
        put(into: &fields)
        return fields.wire
    }

    init(digest: [UInt8], rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "token row")
        try self.init(digest: digest, from: &fields)
        try fields.finish()
    }

    /// All but the digest.
    func put(into fields: inout FieldWriter) {
        fields.put("name", name)
        fields.put("scopes", scopes.map(\.rawValue).sorted())
        fields.put("end", optional: end)
        fields.put("removed", optional: removedAt)
        fields.put("quota", optional: quotaByteCount)
        fields.put("datasets", nonEmpty: datasets.map(\.text))
        fields.put("readDatasets", nonEmpty: readDatasets.map(\.text))
        fields.put("label", nonEmpty: label)
        fields.put("sources", nonEmpty: sources)
        fields.put("removesQuota", flag: removesQuota)
    }

    init(digest: [UInt8], from fields: inout FieldReader) throws(WireError) {
        let name: String = try fields.take("name")
        let names: [String] = try fields.take("scopes")
        let scopes = Set(names.compactMap(AccessScope.init))
        // There is one way to write them.
        guard scopes.map(\.rawValue).sorted() == names else {
            throw .badValue(what: "scopes of a token")
        }
        let end: LogTime? = try fields.takeOptional("end")
        let removedAt: LogTime? = try fields.takeOptional("removed")
        let quota: Int? = try fields.takeOptional("quota")
        guard quota ?? 0 >= 0 else { throw .badValue(what: "quota of a token") }
        self.init(
            digest: digest, name: name, scopes: scopes, end: end, removedAt: removedAt,
            quotaByteCount: quota)
        datasets = (try fields.takeOptional("datasets") ?? [String]()).map(NamePattern.init)
        readDatasets = (try fields.takeOptional("readDatasets") ?? [String]()).map(NamePattern.init)
        label = try fields.takeOptional("label") ?? ""
        removesQuota = try fields.takeOptional("removesQuota") ?? false
        sources = try fields.takeOptional("sources") ?? []
    }
}

extension UploadRecord {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("options", options)
        fields.put("openedAt", openedAt)
        fields.put("openedIndex", openedIndex)
        fields.put("renewals", renewals)
        fields.put("endedIndex", optional: endedIndex)
        fields.put("result", optional: result)
        fields.put("baseLayers", nonEmpty: stackedBaseLayers)
        fields.put("sourceLayers", nonEmpty: sourceLayers)
        fields.put("lease", optional: lease)
        switch phase {
        case .open: break
        case .committed(let root, let at):
            fields.put("committed", root)
            fields.put("endedAt", at)
        case .completed(let at): fields.put("completedAt", at)
        case .aborted(let reason, let at):
            fields.put("aborted", reason)
            fields.put("endedAt", at)
        }
        return fields.wire
    }

    init(_ id: UploadID, rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "upload row")
        self.id = id
        options = try fields.take("options")
        openedAt = try fields.take("openedAt")
        openedIndex = try fields.take("openedIndex")
        renewals = try fields.takeCount("renewals")
        endedIndex = try fields.takeOptional("endedIndex")
        result = try fields.takeOptional("result")
        stackedBaseLayers = try fields.takeOptional("baseLayers") ?? []
        sourceLayers = try fields.takeOptional("sourceLayers") ?? []
        lease = try fields.takeOptional("lease")
        if let completedAt: LogTime = try fields.takeOptional("completedAt") {
            phase = .completed(at: completedAt)
        } else if let endedAt: LogTime = try fields.takeOptional("endedAt") {
            if let root: CID = try fields.takeOptional("committed") {
                phase = .committed(root: root, at: endedAt)
            } else {
                phase = .aborted(reason: try fields.take("aborted"), at: endedAt)
            }
        }
        try fields.finish()
        guard isOpen == (endedIndex == nil) else { throw .badValue(what: "upload row") }
    }
}

extension Manifest.Entry {
    var rowValue: CBOR {
        switch self {
        case .sealed(let cid): return cid.wire
        case .vacant: return .null
        case .reserved(let reservation):
            var fields = FieldWriter()
            fields.put("bytes", reservation.byteCount)
            fields.put("peers", reservation.peers)
            fields.put("version", reservation.allocationVersion)
            fields.put("decision", reservation.decision)
            let numbers = reservation.fragmentNumbers
            fields.put("fragments", optional: numbers.isEmpty ? nil : numbers)
            return fields.wire
        }
    }

    init(rowValue: CBOR) throws(WireError) {
        if let cid = rowValue.cidValue {
            self = .sealed(cid)
            return
        }
        if rowValue.isNull {
            self = .vacant
            return
        }
        var fields = try FieldReader(rowValue, "upload shard row")
        let reservation = Reservation(
            byteCount: try fields.takeCount("bytes"), peers: try fields.take("peers"),
            allocationVersion: try fields.takeCount("version"),
            decision: try fields.take("decision"),
            fragmentNumbers: try fields.takeOptional("fragments") ?? [])
        try fields.finish()
        self = .reserved(reservation)
    }
}

extension KeptDecision: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("index", logIndex)
        fields.put("time", logTime)
        fields.put("upload", upload)
        fields.put("number", shardNumber)
        fields.put("bytes", shardByteCount)
        fields.put("policy", policy)
        fields.put("keeping", keeping)
        fields.put("excluding", excluding)
        fields.put("chosen", chosen)
        fields.put("counts", counts)
        fields.put("input", bytes: inputDigest)
        fields.put("rules", rulesVersion)
        fields.put("cause", optional: cause)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "decision")
        logIndex = try fields.take("index")
        logTime = try fields.take("time")
        upload = try fields.take("upload")
        shardNumber = try fields.takeCount("number")
        shardByteCount = try fields.takeCount("bytes")
        policy = try fields.take("policy")
        keeping = try fields.take("keeping")
        excluding = try fields.take("excluding")
        chosen = try fields.take("chosen")
        counts = try fields.take("counts")
        inputDigest = try fields.takeBytes("input")
        rulesVersion = try fields.takeCount("rules")
        cause = try fields.takeOptional("cause")
        try fields.finish()
    }
}

extension ShardCopy: WireValue {
    var wire: CBOR {
        let items = [peer.wire, generation.wire, fileByteCount.wire]
        return .array(items + (replacementGeneration.map { [$0.wire] } ?? []))
    }

    init(wire: CBOR) throws(WireError) {
        guard let items = wire.arrayValue else { throw .badValue(what: "a copy") }
        var arguments = ArgumentReader(items, "a copy")
        peer = try arguments.take()
        generation = try arguments.take()
        fileByteCount = try arguments.take()
        // Only a damaged one has it.
        if items.count > 3 { replacementGeneration = try arguments.take() as Int }
        try arguments.finish()
    }
}

extension ShardRecord {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("shard", description)
        fields.put("copies", copies)
        fields.put("min", redundancy.storedFactors.minimum)
        fields.put("max", redundancy.storedFactors.maximum)
        fields.put("erasure", optional: redundancy.scheme)
        fields.put("codings", optional: codings.isEmpty ? nil : codings)
        fields.put("decision", decision)
        return fields.wire
    }

    init(rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "shard row")
        let redundancy = Redundancy(
            storedFactors: (try fields.take("min"), try fields.take("max")),
            scheme: try fields.takeOptional("erasure"))
        do { try redundancy.validate() } catch { throw .badValue(what: "shard row") }
        self.init(
            description: try fields.take("shard"), copies: try fields.take("copies"),
            redundancy: redundancy, decision: try fields.take("decision"))
        codings = try fields.takeOptional("codings") ?? []
        try fields.finish()
    }
}

extension RootRecord {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("options", options)
        fields.put("clusterDAG", clusterDAG)
        fields.put("upload", upload)
        fields.put("shards", shardCount)
        fields.put("blocks", blockCount)
        fields.put("payload", payloadByteCount)
        fields.put("content", contentByteCount)
        fields.put("pinnedAt", pinnedAt)
        fields.put("addedIndex", optional: addedIndex)
        fields.put("shared", flag: isShared)
        fields.put("otherNames", flag: hasOtherNames)
        fields.put("onlyReachable", flag: hasOnlyReachableBlocks)
        fields.put("charged", optional: chargedToken)
        fields.put("live", optional: liveByteCount)
        fields.put("retained", optional: retained.isEmpty ? nil : retained)
        fields.put("files", optional: fileCount)
        fields.put("summary", optional: summary)
        fields.put("claims", optional: layoutClaims)
        fields.put("layers", nonEmpty: layers)
        fields.put("lineage", optional: lineage)
        return fields.wire
    }

    init(_ root: CID, rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "root row")
        self.root = root
        options = try fields.take("options")
        clusterDAG = try fields.take("clusterDAG")
        upload = try fields.take("upload")
        shardCount = try fields.takeCount("shards")
        blockCount = try fields.takeCount("blocks")
        payloadByteCount = try fields.takeCount("payload")
        contentByteCount = try fields.takeCount("content")
        pinnedAt = try fields.take("pinnedAt")
        addedIndex = try fields.takeOptional("addedIndex")
        isShared = try fields.takeOptional("shared") ?? false
        hasOtherNames = try fields.takeOptional("otherNames") ?? false
        hasOnlyReachableBlocks = try fields.takeOptional("onlyReachable") ?? false
        chargedToken = try fields.takeOptional("charged")
        liveByteCount = try fields.takeOptional("live")
        retained = try fields.takeOptional("retained") ?? []
        fileCount = try fields.takeOptional("files")
        summary = try fields.takeOptional("summary")
        layoutClaims = try fields.takeOptional("claims")
        layers = try fields.takeOptional("layers") ?? []
        lineage = try fields.takeOptional("lineage")
        try fields.finish()
    }
}

extension RemovedRoot {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("cid", record.root)
        fields.put("until", end)
        return .array([fields.wire, record.rowValue])
    }

    init(_ upload: UploadID, rowValue: CBOR) throws(WireError) {
        guard let items = rowValue.arrayValue, items.count == 2 else {
            throw .badValue(what: "removed root row")
        }
        var fields = try FieldReader(items[0], "removed root row")
        let root: CID = try fields.take("cid")
        end = try fields.take("until")
        try fields.finish()
        record = try RootRecord(root, rowValue: items[1])
        guard record.upload == upload else { throw .badValue(what: "removed root row") }
    }
}

extension DropRecord {
    var rowValue: CBOR {
        .array([
            generation.wire, logIndex.wire,
            .array(pending.map { .array([$0.generation.wire, $0.fileByteCount.wire]) }),
        ])
    }

    init(rowValue: CBOR) throws(WireError) {
        guard let items = rowValue.arrayValue, items.count == 3, let list = items[2].arrayValue
        else { throw .badValue(what: "drop row") }
        generation = try Int(wire: items[0])
        logIndex = try LogIndex(wire: items[1])
        pending = []
        for item in list {
            let numbers = try [Int](wire: item)
            guard numbers.count == 2 else { throw .badValue(what: "drop row") }
            pending.append(Pending(generation: numbers[0], fileByteCount: numbers[1]))
        }
    }
}

extension RequestMemory.Entry {
    var rowValue: CBOR { .array([.bytes(requestID.bytes), .bytes(outcome)]) }

    init(_ logIndex: LogIndex, rowValue: CBOR) throws(WireError) {
        guard let items = rowValue.arrayValue, items.count == 2,
            let requestID = items[0].bytesValue.flatMap(RequestID.init(bytes:)),
            let outcome = items[1].bytesValue
        else { throw .badValue(what: "request row") }
        _ = try Outcome(wire: Wire.decode(outcome))
        self.init(logIndex: logIndex, requestID: requestID, outcome: outcome)
    }
}

extension ShardLayout: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("clusterDAG", clusterDAG)
        fields.put("shards", shardCount)
        fields.put("blocks", blockCount)
        fields.put("payload", payloadByteCount)
        fields.put("onlyReachable", hasOnlyReachableBlocks)
        fields.put("charged", optional: chargedToken)
        fields.put("live", optional: liveByteCount)
        fields.put("claims", optional: claims)
        fields.put("layers", nonEmpty: layers)
        fields.put("lineage", optional: lineage)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "shard layout")
        upload = try fields.take("upload")
        clusterDAG = try fields.take("clusterDAG")
        shardCount = try fields.takeCount("shards")
        blockCount = try fields.takeCount("blocks")
        payloadByteCount = try fields.takeCount("payload")
        hasOnlyReachableBlocks = try fields.take("onlyReachable")
        chargedToken = try fields.takeOptional("charged")
        liveByteCount = try fields.takeOptional("live")
        claims = try fields.takeOptional("claims")
        layers = try fields.takeOptional("layers") ?? []
        lineage = try fields.takeOptional("lineage")
        try fields.finish()
    }
}
