import IngestAPI

/// The conditional headers of a request (RFC 9110, section 13).
package struct Conditions: Sendable {
    private let match: [String]?
    private let noneMatch: [String]?
    private let modifiedSince: WallTime?
    private let unmodifiedSince: WallTime?

    /// - Parameter prefix: `x-amz-copy-source-` for the conditions on the source of a copy.
    package init(_ head: RequestHead, prefix: String = "") {
        self.init { head[prefix + $0] }
    }

    /// - Parameter header: Looks up a header by its name in lowercase.
    package init(header: (String) -> String?) {
        match = header("if-match")?.fields(separatedBy: ",").map(Self.unquoted)
        noneMatch = header("if-none-match")?.fields(separatedBy: ",").map {
            Self.unquoted($0.hasPrefix("W/") ? String($0.dropFirst(2)) : $0)
        }
        modifiedSince = header("if-modified-since").flatMap(WallTime.init(httpDate:))
        unmodifiedSince = header("if-unmodified-since").flatMap(WallTime.init(httpDate:))
    }

    /// The condition of one key of a `DeleteObjects`.
    init(etag: String?) {
        match = etag.map { [Self.unquoted($0)] }
        (noneMatch, modifiedSince, unmodifiedSince) = (nil, nil, nil)
    }

    package var isEmpty: Bool { match == nil && noneMatch == nil && unmodifiedSince == nil }

    /// - Returns: `false` if the client's copy is current.
    package func allowRead(etag: String, modified: WallTime) throws(S3Error) -> Bool {
        try requireUnchanged(etag: etag, modified: modified)
        if let noneMatch { return !Self.list(noneMatch, has: etag) }
        return modifiedSince.map { modified.seconds > $0.seconds } ?? true
    }

    /// - Parameter current: The object that the write replaces or removes.
    package func checkWrite(over current: (etag: String, modified: WallTime)?) throws(S3Error) {
        guard let current else {
            if match != nil { throw S3Error(.noSuchKey, "If-Match requires an existing object") }
            return
        }
        try requireUnchanged(etag: current.etag, modified: current.modified)
        if let noneMatch, Self.list(noneMatch, has: current.etag) {
            throw S3Error(.preconditionFailed, "the object exists and matches If-None-Match")
        }
    }

    /// Clients send ETags with and without quotes.
    package static func unquoted(_ etag: String) -> String { etag.filter { $0 != "\"" } }

    private func requireUnchanged(etag: String, modified: WallTime) throws(S3Error) {
        if let match {
            guard Self.list(match, has: etag) else {
                throw S3Error(.preconditionFailed, "the object's ETag is now \"\(etag)\"")
            }
        } else if let unmodifiedSince, modified.seconds > unmodifiedSince.seconds {
            throw S3Error(.preconditionFailed, "the object was modified on \(modified.httpDate)")
        }
    }

    private static func list(_ tags: [String], has etag: String) -> Bool {
        tags.contains("*") || tags.contains(etag)
    }
}
