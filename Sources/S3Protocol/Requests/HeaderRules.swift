/// Which `x-amz-` headers a request may have. Names are given without that prefix.
///
/// The tables cover the supported calls in the service model of botocore 1.45.8. Any other header
/// could change what a call means, as `write-offset-bytes` does, so it is refused.
enum HeaderRules {
    private static let implemented = Set(
        [
            "algorithm", "checksum-algorithm", "checksum-mode", "checksum-type", "content-sha256",
            "copy-source", "copy-source-if-match", "copy-source-if-modified-since",
            "copy-source-if-none-match", "copy-source-if-unmodified-since", "copy-source-range",
            "credential", "date", "decoded-content-length", "expected-bucket-owner", "expires",
            "max-parts", "metadata-directive", "mp-object-size", "object-attributes",
            "part-number-marker", "sdk-checksum-algorithm", "signature", "signedheaders",
            "source-expected-bucket-owner", "tagging", "tagging-directive", "trailer",
        ] + ChecksumAlgorithm.allCases.map { "checksum-" + $0.rawValue.lowercased() })

    /// Labels that SDKs add, and options of features that no bucket has.
    private static let neutral: Set = [
        "api-version", "bypass-governance-retention", "mfa", "optional-object-attributes",
        "request-payer", "security-token", "te", "user-agent",
    ]

    /// Values that request what happens anyway, in lower case.
    private static let neutralValues = [
        // Every object belongs to the owner of its bucket.
        "acl": ["private", "bucket-owner-full-control", "bucket-owner-read"],
        "object-ownership": ["bucketownerenforced", "bucketownerpreferred", "objectwriter"],
        "bucket-namespace": ["global", "account-regional"],
        "bucket-object-lock-enabled": ["false"],
        "object-lock-event-hold": ["off"],
        "object-lock-legal-hold": ["off"],
        // No object has annotations.
        "object-annotation-directive": ["copy", "exclude"],
        "server-side-encryption-bucket-key-enabled": ["false"],
        // These are read like the standard class, and promise no more redundancy.
        "storage-class": [
            "standard", "reduced_redundancy", "standard_ia", "onezone_ia", "intelligent_tiering",
            "glacier_ir",
        ],
    ]

    /// - Throws: `NotImplemented` for a header whose meaning would be lost.
    static func check(_ head: RequestHead) throws(S3Error) {
        for (name, value) in head.amazonFields.sorted(by: <) where !value.isEmpty {
            let field = String(name.dropFirst("x-amz-".count))
            if field.hasPrefix("meta-") || implemented.contains(field) || neutral.contains(field) {
                continue
            }
            guard let values = neutralValues[field] else {
                throw S3Error(.notImplemented, "the header \(name.prefix(80)) is not supported")
            }
            guard values.contains(value.lowercased()) else {
                throw S3Error(
                    .notImplemented,
                    "the header \(name) cannot be '\(value.prefix(80))'; omit it, or use "
                        + values.joined(separator: ", "))
            }
        }
    }
}
