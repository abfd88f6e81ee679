/// The keys under which a path's attributes are stored (RFC 0026, RFC 0033).
///
/// The raw values are part of the stored format. Every other key is a header: the name of a stored
/// HTTP header, or `metadataPrefix` followed by the name of user metadata.
package enum AttributeKey: String, CaseIterable, Sendable {
    case etag = "e"
    case checksum = "c"
    case parts = "p"
    /// The multipart upload that created the object.
    case uploadID = "u"
    /// All S3 tags, as a query string.
    case tags = "t"
    /// Identifies the source of an imported file.
    case importStamp = "i"
    /// A digest of each header and tag that the source of an import had.
    case importedFields = "s"
    /// The job that wrote a row of an import's draft.
    case importJob = "j"
    /// Why an import could not fetch the object or part.
    case importFailure = "x"
    /// Marks a file whose attributes were all removed.
    case cleared = "n"
    /// A digest of the attributes that a mirror has brought.
    case mirrored = "o"
    /// The IDs of the latest amendments, newest first. Each is a random part, so that two clusters
    /// never make the same one, followed by a digest of the amendment's result.
    case history = "a"

    /// Decides how an attribute is merged, and whether clients see it.
    package enum Role: Sendable {
        /// Describes the bytes, and is replaced only together with them.
        case content
        case header
        case tags
        /// Records where the other attributes came from. S3 does not show it.
        case provenance
        /// Exists only in the draft of an import, and is never committed.
        case importProgress
    }

    package static let metadataPrefix = "m:"

    package var role: Role {
        switch self {
        case .etag, .checksum, .parts, .uploadID: .content
        case .tags: .tags
        case .importStamp, .importedFields, .cleared, .mirrored, .history: .provenance
        case .importJob, .importFailure: .importProgress
        }
    }

    /// The role of any stored key.
    package static func role(of key: String) -> Role {
        AttributeKey(rawValue: key)?.role ?? .header
    }
}

extension Dictionary where Key == String, Value == String {
    package subscript(attribute key: AttributeKey) -> String? {
        get { self[key.rawValue] }
        set { self[key.rawValue] = newValue }
    }
}
