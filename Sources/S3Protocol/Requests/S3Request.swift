/// A request, classified.
package struct S3Request: Sendable {
    package let head: RequestHead
    package let operation: S3Operation
    /// Empty for `ListBuckets`.
    package let bucket: String
    /// Empty for a call on a bucket.
    package let key: [UInt8]
    /// The bucket is in the host name instead of the path.
    let isVirtualHosted: Bool

    /// - Parameter domains: Lower-case names whose subdomains are buckets.
    /// - Throws: `NotImplemented` for a call, parameter or header whose meaning would be lost.
    package init(_ head: RequestHead, domains: [String]) throws(S3Error) {
        self.head = head
        let path = head.path.dropFirst()
        let hosted = Self.bucket(inHost: head["host"] ?? "", domains: domains)
        isVirtualHosted = hosted != nil
        if let hosted {
            (bucket, key) = (hosted, Array(path))
        } else {
            let name = path.prefix { $0 != UInt8(ascii: "/") }
            (bucket, key) = (name.lossyText, Array(path.dropFirst(name.count + 1)))
        }
        guard !bucket.isEmpty || key.isEmpty else {
            throw S3Error(.invalidBucketName, "the bucket name is empty")
        }
        operation = try S3Operation(head, hasBucket: !bucket.isEmpty, hasKey: !key.isEmpty)
        try check(isForm: false)
    }

    /// - Parameter head: Has the fields of a form as its headers.
    init(posting key: [UInt8], to bucket: String, head: RequestHead) throws(S3Error) {
        self.head = head
        self.bucket = bucket
        self.key = key
        (operation, isVirtualHosted) = (.postObject, false)
        try check(isForm: true)
    }

    /// The percent-encoded path of a key of this bucket, in the request's style of address.
    package func path(of key: [UInt8]) -> String {
        let start = isVirtualHosted ? "/" : "/\(bucket)/"
        return URIText.encode(start.utf8 + key, keepingSlashes: true)
    }

    /// - Returns: `nil` if the request has none.
    package func partNumber() throws(S3Error) -> Int? {
        guard let number = try head.number("partNumber") else { return nil }
        guard S3Limits.partNumbers.contains(number) else {
            throw S3Error(
                .invalidArgument, "partNumber must be 1 to \(S3Limits.partNumbers.upperBound)")
        }
        return number
    }

    package var uploadID: String { head.parameter("uploadId")?.lossyText ?? "" }

    /// Buckets are unversioned, so each object has only the version `null`.
    package static func checkVersion(_ id: String?) throws(S3Error) {
        guard let id, id != "null" else { return }
        throw S3Error(
            .noSuchVersion, "objects have no version IDs; read the bucket NAME--VERSION instead")
    }

    static func checkKey(byteCount: Int, limit: Int = S3Limits.keyByteCount) throws(S3Error) {
        guard byteCount > limit else { return }
        throw S3Error(.keyTooLong, "the key has \(byteCount) bytes; the limit is \(limit)")
    }

    private static func bucket(inHost host: String, domains: [String]) -> String? {
        let name = host.lowercased().prefix { $0 != ":" }
        guard !domains.contains(String(name)) else { return nil }
        let longest = domains.filter { name.hasSuffix("." + $0) }.map(\.count).max()
        return longest.map { String(name.dropLast($0 + 1)) }
    }

    private func check(isForm: Bool) throws(S3Error) {
        try Self.checkKey(
            byteCount: key.count,
            limit: operation.createsKey ? S3Limits.keyByteCount : S3Limits.pathByteCount)
        try checkParameters()
        try HeaderRules.check(head)
        try SafeguardRules.check(head, of: operation, isForm: isForm)
        if !operation.isRead, head["range"] != nil || head["content-range"] != nil {
            throw S3Error(.notImplemented, "a write cannot have a range")
        }
        try Self.checkVersion(head.parameter("versionId")?.lossyText)
    }

    private func checkParameters() throws(S3Error) {
        for name in head.parameters.map(\.name) where !operation.parameters.contains(name) {
            // These are signatures, headers, or labels that SDKs add.
            if name.lowercased().hasPrefix("x-") || Version2Link.parameters.contains(name)
                || RequestHead.linkHeaders.contains(name.lowercased())
            {
                continue
            }
            throw S3Error(
                .notImplemented,
                "the subresource or parameter '\(name.prefix(80))' is not supported with \(head.method)"
            )
        }
    }
}
