import Multiformats
import ShardPlanner

extension Claim: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("id", id)
        fields.put("root", root)
        fields.put("options", options)
        fields.put("createdAt", createdAt)
        fields.put("originalDate", optional: originalDate)
        fields.put("author", optional: author)
        fields.put("rank", rank)
        fields.put("version", optional: version)
        fields.put("removedUntil", optional: removal?.until)
        fields.put("removalIndex", optional: removal?.index)
        fields.put("shared", flag: wasShared)
        fields.put("lockedUntil", optional: lockedUntil)
        fields.put("lockFor", optional: lockTerms?.duration)
        fields.put("lockFixedEnd", optional: lockTerms?.fixedEnd)
        fields.put("content", optional: content?.byteCount)
        fields.put("files", optional: content?.fileCount)
        changes.put(into: &fields)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "claim")
        id = try fields.take("id")
        root = try fields.take("root")
        options = try fields.take("options")
        createdAt = try fields.take("createdAt")
        originalDate = try fields.takeOptional("originalDate")
        author = try fields.takeOptional("author")
        rank = try fields.takeCount("rank")
        version = try fields.takeOptional("version")
        if let end: LogTime = try fields.takeOptional("removedUntil") {
            removal = Removal(until: end, index: try fields.take("removalIndex"))
        }
        lockedUntil = try fields.takeOptional("lockedUntil")
        if let duration = try fields.takeSerial("lockFor") {
            lockTerms = LockTerms(
                duration: duration, fixedEnd: try fields.takeOptional("lockFixedEnd"))
        }
        wasShared = try fields.takeOptional("shared") ?? false
        if let byteCount: Int = try fields.takeOptional("content") {
            content = Content(byteCount: byteCount, fileCount: try fields.takeOptional("files"))
        }
        changes = try ChangeHistory(from: &fields)
        try fields.finish()
    }
}

extension Claim.Version: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("dataset", dataset)
        fields.put("number", number)
        fields.put("message", nonEmpty: message)
        fields.put("tags", nonEmpty: tags)
        fields.put("batch", optional: batch)
        fields.put("cidOptions", optional: cidOptions)
        fields.put("backdatedAt", optional: backdatedAt)
        fields.put("attributes", optional: attributes)
        fields.put("amendedAttributes", optional: amendedAttributes)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "version")
        dataset = try fields.take("dataset")
        number = try fields.takeCount("number")
        message = try fields.takeOptional("message") ?? ""
        tags = try fields.takeOptional("tags") ?? []
        batch = try fields.takeOptional("batch")
        cidOptions = try fields.takeOptional("cidOptions")
        backdatedAt = try fields.takeOptional("backdatedAt")
        attributes = try fields.takeOptional("attributes")
        amendedAttributes = try fields.takeOptional("amendedAttributes")
        try fields.finish()
    }
}
