import Multiformats

/// The first block of a stream of attributes (RFC 0033): `[since, recent, root]`.
package struct AttributeHeader: Equatable, Sendable {
    package let since: Int64?
    /// See `RecentChanges.encoded`.
    package let recent: [UInt8]
    /// Of the stored tree. It is encoded as plain bytes.
    package let root: CID?

    package init(since: Int64?, recent: [UInt8], root: CID?) {
        self.since = since
        self.recent = recent
        self.root = root
    }

    /// `nil` for a block that is not valid. The reason does not matter: a client only relays it.
    package init?(decoding block: [UInt8]) {
        guard let fields = (try? CBOR(decoding: block))?.arrayValue, fields.count == 3,
            let recent = fields[1].bytesValue,
            (try? RecentChanges(decoding: recent))?.isValid == true
        else { return nil }
        self.init(
            since: fields[0].integerValue, recent: recent,
            root: fields[2].bytesValue.flatMap { try? CID(bytes: $0) })
        guard fields[0].isNull || since != nil, fields[2].isNull || root != nil else { return nil }
    }

    package var encoded: [UInt8] {
        CBOR.array([
            since.map { .integer($0) } ?? .null, .bytes(recent),
            root.map { .bytes($0.bytes) } ?? .null,
        ]).encoded
    }
}
