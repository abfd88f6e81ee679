import IngestAPI

/// The source of `CopyObject` or `UploadPartCopy`.
package struct CopySource: Sendable {
    package let bucket: String
    package let key: [UInt8]
    /// The key with a space for each `+` that was not encoded, which is what s5cmd means.
    package let keyWithSpaces: [UInt8]
    package let conditions: Conditions
    /// The copy gets the request's metadata instead of the source's.
    package let replacesMetadata: Bool
    package let replacesTags: Bool
    private let range: String?

    package init(_ head: RequestHead) throws(S3Error) {
        let text = head["x-amz-copy-source"] ?? ""
        let (encoded, query) = text.halves(at: "?") ?? (text, "versionId=null")
        let path = try URIText.decode(encoded.utf8, plusIsSpace: false).drop {
            $0 == ObjectKey.slash
        }
        let name = path.prefix { $0 != ObjectKey.slash }
        (bucket, key) = (name.lossyText, Array(path.dropFirst(name.count + 1)))
        keyWithSpaces = try URIText.decode(encoded.utf8, plusIsSpace: true).suffix(key.count)
        guard !key.isEmpty, let (parameter, version) = query.halves(at: "="),
            parameter == "versionId"
        else {
            throw S3Error(.invalidArgument, "x-amz-copy-source must be BUCKET/KEY, percent-encoded")
        }
        try S3Request.checkVersion(version)
        replacesMetadata = try Self.isReplace("x-amz-metadata-directive", in: head)
        replacesTags = try Self.isReplace("x-amz-tagging-directive", in: head)
        conditions = Conditions(head, prefix: "x-amz-copy-source-")
        range = head["x-amz-copy-source-range"]
    }

    /// The bytes that a part copies. Unlike a `Range`, they must all exist.
    package func range(inObjectOf byteCount: Int) throws(S3Error) -> Range<Int> {
        guard let range else { return 0..<byteCount }
        guard range.hasPrefix("bytes="), let (start, end) = range.dropFirst(6).halves(at: "-"),
            let first = start.naturalNumber, let last = end.naturalNumber, first <= last
        else {
            throw S3Error(.invalidArgument, "x-amz-copy-source-range must be bytes=FIRST-LAST")
        }
        guard last < byteCount else {
            throw S3Error(.invalidRange, "the range exceeds the source's \(byteCount) bytes")
        }
        return first..<last + 1
    }

    private static func isReplace(_ name: String, in head: RequestHead) throws(S3Error) -> Bool {
        guard ["COPY", "REPLACE"].contains(head[name] ?? "COPY") else {
            throw S3Error(.invalidArgument, "\(name) must be COPY or REPLACE")
        }
        return head[name] == "REPLACE"
    }
}
