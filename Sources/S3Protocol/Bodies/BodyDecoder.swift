import Multiformats

/// What a request's headers promise about its body.
package struct BodyDescription: Sendable {
    /// Of the content, without framing; `nil` for HTTP's chunked coding without a declared length.
    package let byteCount: Int?
    /// What the content cannot exceed, if that is known. It differs from `byteCount` for a form.
    package var byteBound: Int?
    /// The checksum that is computed. A part gets its upload's if the request names none.
    package var algorithm: ChecksumAlgorithm?
    fileprivate let byteLimit: Int
    fileprivate let isChunked: Bool
    fileprivate let chain: SignatureChain?
    fileprivate let sha256: [UInt8]?
    fileprivate let md5: [UInt8]?
    fileprivate let checksum: Checksum?
    fileprivate let trailer: ChecksumAlgorithm?

    /// - Parameters:
    ///   - chain: `nil` without authentication.
    ///   - hasOwnChecksum: `false` for `CompleteMultipartUpload`, whose header is the object's.
    package init(
        _ head: RequestHead, chain: SignatureChain?, byteLimit: Int, hasOwnChecksum: Bool = true
    ) throws(S3Error) {
        let payload = head["x-amz-content-sha256"] ?? Signer.unsignedPayload
        let isSigned = ["-PAYLOAD", "-PAYLOAD-TRAILER"].contains {
            payload == "STREAMING-" + Signer.algorithm + $0
        }
        isChunked = isSigned || payload == "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
        self.chain = isSigned ? chain : nil
        self.byteLimit = byteLimit
        sha256 = isChunked ? nil : try Self.payloadDigest(payload, of: head)
        byteCount = try Self.byteCount(of: head, isChunked: isChunked)
        byteBound = byteCount
        md5 = try head["content-md5"].map(Self.md5Digest)
        checksum = hasOwnChecksum ? try Checksum(in: head) : nil
        trailer = try head["x-amz-trailer"].map(Self.trailerAlgorithm)
        guard trailer == nil || (isChunked && checksum == nil) else {
            throw S3Error(
                .invalidRequest, "x-amz-trailer requires an aws-chunked body and no other checksum")
        }
        let named = try head["x-amz-sdk-checksum-algorithm"].map(ChecksumAlgorithm.init(named:))
        algorithm =
            checksum?.algorithm ?? trailer ?? (named?.isPlaceholder(in: head) == true ? nil : named)
        try checkLimit(byteCount ?? 0)
    }

    fileprivate func checkLimit(_ count: Int) throws(S3Error) {
        guard count > byteLimit else { return }
        guard byteLimit == S3Limits.bodyByteCount else {
            throw S3Error(.maxMessageLengthExceeded, "the body has more than \(byteLimit) bytes")
        }
        throw S3Error(
            .entityTooLarge, "the body has more than \(byteLimit) bytes; upload it in smaller parts"
        )
    }

    private static func payloadDigest(_ payload: String, of head: RequestHead) throws(S3Error)
        -> [UInt8]?
    {
        // The framing would otherwise be stored as content.
        guard head["x-amz-decoded-content-length"] == nil || !payload.hasPrefix("UNSIGNED") else {
            throw S3Error(
                .invalidRequest, "an aws-chunked body requires a STREAMING- x-amz-content-sha256")
        }
        if payload == Signer.unsignedPayload { return nil }
        guard let digest = Hexadecimal.bytes(payload.lowercased()), digest.count == 32 else {
            throw S3Error(
                payload.hasPrefix("STREAMING-") ? .notImplemented : .invalidArgument,
                "x-amz-content-sha256 cannot be '\(payload.prefix(80))'")
        }
        return digest
    }

    private static func byteCount(of head: RequestHead, isChunked: Bool) throws(S3Error) -> Int? {
        let name = isChunked ? "x-amz-decoded-content-length" : "content-length"
        guard let text = head[name] else {
            return head["transfer-encoding"] == nil && !isChunked ? 0 : nil
        }
        guard let count = text.naturalNumber else {
            throw S3Error(.invalidArgument, "\(name) is not a number of bytes")
        }
        return count
    }

    private static func md5Digest(_ text: String) throws(S3Error) -> [UInt8] {
        guard let digest = Base64.bytes(text), digest.count == 16 else {
            throw S3Error(.invalidDigest, "Content-MD5 is not 16 bytes in base64")
        }
        return digest
    }

    private static func trailerAlgorithm(_ name: String) throws(S3Error) -> ChecksumAlgorithm {
        let known = ChecksumAlgorithm.allCases.first { $0.headerName == name.lowercased() }
        guard let known else {
            throw S3Error(.notImplemented, "the trailer '\(name.prefix(80))' is not supported")
        }
        return known
    }
}

/// The length and checksums of a verified body.
package struct BodySummary: Equatable, Sendable {
    package let byteCount: Int
    /// The MD5 in hexadecimal.
    package let etag: String
    package let checksum: Checksum?
}

/// Extracts the content of a body, piece by piece. It is unverified until `finish` returns.
package struct BodyDecoder {
    private let expected: BodyDescription
    private var chunks: ChunkedDecoder?
    private var hasher: ContentHasher
    private let sha256: Digest?

    /// - Parameter md5: If given, the caller passes the content to it before `finish`.
    package init(_ expected: BodyDescription, md5: MD5? = nil) {
        self.expected = expected
        chunks = expected.isChunked ? ChunkedDecoder(chain: expected.chain) : nil
        hasher = ContentHasher(expected.algorithm, md5: md5)
        sha256 = expected.sha256.map { _ in Digest(.sha256) }
    }

    /// - Returns: The ranges of `bytes` that are content.
    package mutating func decode(_ bytes: UnsafeRawBufferPointer) throws(S3Error) -> [Range<Int>] {
        let ranges = try chunks?.decode(bytes) ?? [0..<bytes.count]
        sha256?.update(bytes)
        for range in ranges { hasher.update(UnsafeRawBufferPointer(rebasing: bytes[range])) }
        if let declared = expected.byteCount, hasher.byteCount > declared {
            throw S3Error(.invalidRequest, "the body is longer than the declared \(declared) bytes")
        }
        try expected.checkLimit(hasher.byteCount)
        return ranges
    }

    package mutating func finish() throws(S3Error) -> BodySummary {
        let trailer = try chunks?.finish() ?? []
        let summary = hasher.finish()
        if let declared = expected.byteCount, summary.byteCount != declared {
            throw S3Error(
                .incompleteBody,
                "the body has \(summary.byteCount) of the declared \(declared) bytes")
        }
        guard sha256?.finish() == expected.sha256 else {
            throw S3Error(.contentSHA256Mismatch, "the body does not match x-amz-content-sha256")
        }
        if let md5 = expected.md5, Hexadecimal.text(md5) != summary.etag {
            throw S3Error(.badDigest, "the body does not match Content-MD5")
        }
        guard trailer.map(\.name) == (expected.trailer.map { [$0.headerName] } ?? []) else {
            throw S3Error(
                .malformedTrailer, "the trailer does not have what x-amz-trailer announces")
        }
        if let given = expected.checksum?.text ?? trailer.first?.value,
            let computed = summary.checksum, given != computed.text
        {
            throw S3Error(.badDigest, "the body does not match \(computed.algorithm.headerName)")
        }
        return summary
    }
}

/// Computes the ETag and the checksum of an object or part.
package struct ContentHasher {
    private let md5: MD5
    private let updatesMD5: Bool
    private var checksum: ChecksumHasher?
    fileprivate var byteCount = 0

    /// - Parameter md5: If given, the caller updates it.
    package init(_ algorithm: ChecksumAlgorithm?, md5: MD5? = nil) {
        let shared = md5 ?? MD5()
        self.md5 = shared
        updatesMD5 = md5 == nil
        checksum = algorithm.map { ChecksumHasher($0, md5: shared) }
    }

    package mutating func update(_ bytes: UnsafeRawBufferPointer) {
        if updatesMD5 { md5.update(bytes) }
        checksum?.update(bytes)
        byteCount += bytes.count
    }

    package func finish() -> BodySummary {
        BodySummary(
            byteCount: byteCount, etag: Hexadecimal.text(md5.digest), checksum: checksum?.finish()
        )
    }
}
