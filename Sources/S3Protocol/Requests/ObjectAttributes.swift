import PathAttributes

/// What is stored about an object or a part besides its bytes.
package struct ObjectAttributes: Equatable, Sendable {
    /// The headers that a write stores and a read returns.
    package static let storedHeaders = [
        "cache-control", "content-disposition", "content-encoding", "content-language",
        "content-type", "expires",
    ]
    package static let metadataPrefix = "x-amz-meta-"
    /// Computed for each read. Copying tools send the source's back, so writes ignore it.
    package static let cidHeader = "x-amz-meta-cid"

    /// Without quotes; `nil` for an object that was not written through S3.
    package var etag: String?
    package var checksum: Checksum?
    /// Stored headers and user metadata, by lower-case name.
    package var headers: [String: String] = [:]
    package var tags = TagSet()
    /// The multipart upload that created the object, so that completing it can be repeated.
    package var uploadID: String?
    package var parts: PartTable?

    package init() {}

    /// The headers, metadata and tags of a write.
    package init(of head: RequestHead) throws(S3Error) {
        let metadata = head.amazonFields.filter {
            $0.key.hasPrefix(Self.metadataPrefix) && $0.key != Self.cidHeader
        }
        let metadataByteCount = metadata.reduce(0) {
            $0 + $1.key.utf8.count - Self.metadataPrefix.utf8.count + $1.value.utf8.count
        }
        guard metadataByteCount <= S3Limits.metadataByteCount else {
            throw S3Error(
                .metadataTooLarge,
                "the metadata has \(metadataByteCount) bytes; the limit is \(S3Limits.metadataByteCount)"
            )
        }
        tags = try TagSet(query: head["x-amz-tagging"] ?? "", limit: S3Limits.objectTagCount)
        for name in Self.storedHeaders { headers[name] = head[name] }
        if let codings = headers["content-encoding"]?.fields(separatedBy: ",") {
            let rest = codings.filter { $0.lowercased() != "aws-chunked" }
            if rest.count < codings.count || rest.isEmpty {
                headers["content-encoding"] = rest.isEmpty ? nil : rest.joined(separator: ", ")
            }
        }
        guard headers.values.reduce(0, { $0 + $1.utf8.count }) <= S3Limits.storedHeaderByteCount
        else {
            throw S3Error(
                .metadataTooLarge,
                "Content-Type and the other stored headers exceed \(S3Limits.storedHeaderByteCount) bytes"
            )
        }
        headers.merge(metadata) { first, _ in first }
        // A presigned URL's query can hold bytes that no header can.
        guard headers.allSatisfy({ Self.isHeader(name: $0.key, value: $0.value) }) else {
            throw S3Error(.invalidArgument, "the metadata has characters that a header cannot hold")
        }
    }

    /// Reads `stored`.
    package init(stored: [String: String]) {
        etag = stored[attribute: .etag]
        uploadID = stored[attribute: .uploadID]
        // They were checked when they were written.
        tags = stored[attribute: .tags].flatMap { try? TagSet(query: $0, limit: .max) } ?? TagSet()
        parts = stored[attribute: .parts].flatMap(PartTable.init(stored:))
        if let (name, text) = stored[attribute: .checksum]?.halves(at: ":") {
            checksum = ChecksumAlgorithm(rawValue: name).map { Checksum($0, text: text) }
        }
        for (name, value) in stored {
            if name.hasPrefix(AttributeKey.metadataPrefix) {
                let suffix = name.dropFirst(AttributeKey.metadataPrefix.count)
                headers[Self.metadataPrefix + suffix] = value
            }
            if Self.storedHeaders.contains(name) { headers[name] = value }
        }
    }

    /// The attributes of a draft's change (RFC 0026).
    package var stored: [String: String] {
        var stored: [String: String] = [:]
        for (name, value) in headers {
            let isMetadata = name.hasPrefix(Self.metadataPrefix)
            let suffix = name.dropFirst(Self.metadataPrefix.count)
            stored[isMetadata ? AttributeKey.metadataPrefix + suffix : name] = value
        }
        stored[attribute: .etag] = etag
        stored[attribute: .uploadID] = uploadID
        stored[attribute: .tags] = tags.stored
        stored[attribute: .parts] = parts?.stored
        stored[attribute: .checksum] = checksum.map { "\($0.algorithm.rawValue):\($0.text)" }
        return stored
    }

    private static func isHeader(name: String, value: String) -> Bool {
        let isToken = name.utf8.allSatisfy {
            (33..<127).contains($0) && !#""(),/:;<=>?@[\]{}"#.utf8.contains($0)
        }
        return isToken && value.utf8.allSatisfy { $0 == 9 || ($0 >= 32 && $0 != 127) }
    }
}
