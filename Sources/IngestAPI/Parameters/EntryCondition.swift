import Multiformats

/// `If-Match` and `If-None-Match` on one entry of a dataset (RFC 9110, section 13.1).
///
/// The entity tag of an entry is its CID in quotes.
package struct EntryCondition: Equatable, Sendable {
    package struct Failure: CodedError, Equatable {
        package let errorCode: ErrorCode
        package let description: String
    }

    private let required: EntityTags?
    private let excluded: EntityTags?

    /// `nil` without either header.
    package init?(ifMatch: String? = nil, ifNoneMatch: String? = nil) throws(Failure) {
        guard ifMatch != nil || ifNoneMatch != nil else { return nil }
        required = try EntityTags(ifMatch, of: "If-Match")
        excluded = try EntityTags(ifNoneMatch, of: "If-None-Match")
    }

    /// - Parameter cid: `nil` also for a directory that a draft changes, which matches only `*`.
    package func check(_ path: String, exists: Bool, cid: CID?) throws(Failure) {
        let tag = cid.map { "\"\($0)\"" }
        func matches(_ tags: EntityTags) -> Bool {
            exists && (tags.isAny || tag.map(tags.lists) == true)
        }
        let header: String
        if let required, !matches(required) {
            header = "If-Match"
        } else if let excluded, matches(excluded) {
            header = "If-None-Match"
        } else {
            return
        }
        let found = exists ? tag.map { "exists with the ETag \($0)" } ?? "exists" : "does not exist"
        throw Failure(
            errorCode: .preconditionFailed,
            description: "'\(path.prefix(200))' \(found), so the condition \(header) is false and "
                + "nothing was changed; read it again, or omit the header")
    }
}
