import Multiformats

/// An authorized, unconditional write of one small file to a draft, which one peer passes to another (RFC 0031).
package struct ForwardedWrite: Equatable, Sendable {
    package var options: UploadOptions
    package var intent: AddIntent?
    package var quotaByteCount: Int?
    package var actor = AuditActor()
    package var key: [UInt8] = []
    /// In milliseconds, on the clock of the peer that has received it.
    package var time = 0
    package var attributes: [String: String] = [:]
    /// The newest version and the last log index that the sender had applied. Releases up to 0.6.0
    /// refuse a message with this field, and send none, so neither side forwards to the other.
    package var seen = DraftPosition(version: 0, sequence: 0)

    package init(options: UploadOptions) { self.options = options }

    package var encoded: [UInt8] {
        var fields = FieldWriter()
        fields.put("options", options)
        fields.put("intent", optional: intent)
        fields.put("quota", optional: quotaByteCount)
        fields.put("actor", actor)
        fields.put("key", bytes: key)
        fields.put("time", time)
        fields.put("attributes", attributes.flatMap { [$0.key, $0.value] })
        fields.put("seen", seen)
        return fields.wire.encoded
    }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        var fields = try FieldReader(Wire.decode(bytes), "forwarded write")
        options = try fields.take("options")
        intent = try fields.takeOptional("intent")
        quotaByteCount = try fields.takeOptional("quota")
        actor = try fields.take("actor")
        key = try fields.takeBytes("key")
        time = try fields.take("time")
        attributes = try Self.pairs(in: fields.take("attributes"))
        seen = try fields.take("seen")
        try fields.finish()
    }

    private static func pairs(in list: [String]) throws(WireError) -> [String: String] {
        guard list.count.isMultiple(of: 2) else { throw .badValue(what: "forwarded write") }
        let pairs = stride(from: 0, to: list.count, by: 2).map { (list[$0], list[$0 + 1]) }
        return Dictionary(pairs) { _, last in last }
    }
}
