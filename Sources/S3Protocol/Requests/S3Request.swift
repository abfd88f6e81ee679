/// A request, classified.
package struct S3Request: Sendable {
    package let head: RequestHead
    package let operation: S3Operation
    /// Empty for `ListBuckets`.
    package let bucket: String
    /// Empty for a call on a bucket.
    package let key: [UInt8]

    /// - Parameter domains: Lower-case names whose subdomains are buckets.
    /// - Throws: `NotImplemented` for a call, parameter or header whose meaning would be lost.
    package init(_ head: RequestHead, domains: [String]) throws(S3Error) {
        self.head = head
        let path = head.path.dropFirst()
        if let hosted = Self.bucket(inHost: head["host"] ?? "", domains: domains) {
            (bucket, key) = (hosted, Array(path))
        } else {
            let name = path.prefix { $0 != UInt8(ascii: "/") }
            (bucket, key) = (name.lossyText, Array(path.dropFirst(name.count + 1)))
        }
        guard key.count <= S3Limits.keyByteCount else {
            throw S3Error(
                .keyTooLong, "the key has \(key.count) bytes; the limit is \(S3Limits.keyByteCount)"
            )
        }
        guard !bucket.isEmpty || key.isEmpty else {
            throw S3Error(.invalidBucketName, "the bucket name is empty")
        }
        operation = try S3Operation(head, hasBucket: !bucket.isEmpty, hasKey: !key.isEmpty)
        try checkParameters()
        try checkHeaders()
        try Self.checkVersion(head.parameter("versionId")?.lossyText)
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

    private static func bucket(inHost host: String, domains: [String]) -> String? {
        let name = host.lowercased().prefix { $0 != ":" }
        guard !domains.contains(String(name)) else { return nil }
        let longest = domains.filter { name.hasSuffix("." + $0) }.map(\.count).max()
        return longest.map { String(name.dropLast($0 + 1)) }
    }

    private func checkParameters() throws(S3Error) {
        // These are signatures, headers, or labels that SDKs add.
        let ignored = ["AWSAccessKeyId", "Signature", "Expires"]
        for name in head.parameters.map(\.name) where !operation.parameters.contains(name) {
            if name.lowercased().hasPrefix("x-") || ignored.contains(name) { continue }
            throw S3Error(
                .notImplemented,
                "the subresource or parameter '\(name.prefix(80))' is not supported with \(head.method)"
            )
        }
    }

    private func checkHeaders() throws(S3Error) {
        for (name, value) in head.amazonFields.sorted(by: <) {
            let field = String(name.dropFirst("x-amz-".count))
            if field.hasPrefix("meta-") || Self.knownFields.contains(field) { continue }
            if Self.neutralValues[field]?.contains(value.lowercased()) == true { continue }
            throw S3Error(.notImplemented, "the header \(name.prefix(80)) is not supported")
        }
        if !operation.isRead, head["range"] != nil || head["content-range"] != nil {
            throw S3Error(.notImplemented, "a write cannot have a range")
        }
    }

    /// After `x-amz-`: fields that are implemented, or that change nothing.
    private static let knownFields = Set(
        [
            "algorithm", "api-version", "bypass-governance-retention", "checksum-algorithm",
            "checksum-mode", "checksum-type", "content-sha256", "copy-source",
            "copy-source-if-match", "copy-source-if-modified-since", "copy-source-if-none-match",
            "copy-source-if-unmodified-since", "copy-source-range", "credential", "date",
            "decoded-content-length", "expected-bucket-owner", "expires",
            "max-parts", "metadata-directive",
            "mp-object-size",
            "object-attributes", "optional-object-attributes", "part-number-marker",
            "request-payer",
            "sdk-checksum-algorithm", "security-token", "signature", "signedheaders",
            "tagging-directive", "te", "trailer", "user-agent",
        ] + ChecksumAlgorithm.allCases.map { "checksum-" + $0.rawValue.lowercased() })

    /// Values that ask for what happens anyway.
    private static let neutralValues = [
        "acl": ["", "private", "bucket-owner-full-control"], "storage-class": ["", "standard"],
        "bucket-object-lock-enabled": ["false"], "object-ownership": ["bucketownerenforced"],
        "tagging": [""],
    ]
}
