import IngestAPI

/// The fields of a `PostObject` that precede its file.
package struct PostForm: Equatable, Sendable {
    /// By lower-case name.
    let fields: [String: String]

    init(fields: [String: String], filename: [UInt8]) throws(S3Error) {
        // Some browsers send the file's whole path.
        let name = filename.reversed().prefix { !#"/\"#.utf8.contains($0) }.reversed()
        let pieces = Array((fields["key"] ?? "").utf8).split(
            separator: Array("${filename}".utf8), omittingEmptySubsequences: false)
        try S3Request.checkKey(byteCount: (pieces.count - 1) * name.count)
        guard let key = String(validating: pieces.joined(separator: name), as: UTF8.self),
            !key.isEmpty
        else { throw S3Error(.invalidArgument, "a form needs a 'key' in UTF-8, before its file") }
        self.fields = fields.merging(["key": key]) { $1 }
    }

    /// The `PutObject` that the form stands for. The POST's own headers are not signed, so it has
    /// none of them.
    package func request(in bucket: String) throws(S3Error) -> S3Request {
        var headers = fields
        headers["x-amz-acl"] = fields["acl"] ?? fields["x-amz-acl"]
        if let document = fields["tagging"], !document.isEmpty {
            let tags = try TagSet(document: Array(document.utf8), limit: S3Limits.objectTagCount)
            // A header would lose a trailing space.
            headers["x-amz-tagging"] = tags.stored?.replacing(" ", with: "+")
        }
        // The file's length is unknown until its end.
        (headers["content-length"], headers["transfer-encoding"]) = (nil, "chunked")
        let head = try RequestHead(method: "POST", target: "/", headers: headers.map { ($0, $1) })
        return try S3Request(posting: Array((fields["key"] ?? "").utf8), to: bucket, head: head)
    }

    /// Checks the fields against the form's policy. Only a daemon without tokens accepts no policy.
    ///
    /// - Returns: The sizes that the file may have.
    package func checkPolicy(bucket: String, now: WallTime) throws(S3Error) -> ClosedRange<Int> {
        guard let text = fields["policy"] else { return 0...S3Limits.bodyByteCount }
        guard let json = Base64.bytes(text.utf8.filter { !$0.isBlank }.lossyText) else {
            throw S3Error(.invalidPolicyDocument, "the policy is not base64")
        }
        guard fields["bucket"] ?? bucket == bucket else {
            throw S3Error(.accessDenied, "the field 'bucket' is not the bucket in the URL")
        }
        let policy = try PostPolicy(json: json)
        try policy.check(fields.merging(["bucket": bucket]) { $1 }, now: now)
        return policy.byteCounts
    }

    /// The status of a success without a redirect.
    package var successStatus: Int {
        ["200": 200, "201": 201][fields["success_action_status"] ?? ""] ?? 204
    }

    /// The URL that the browser opens after a success. Like Amazon, it ignores an invalid one.
    package func redirect(for request: S3Request, etag: String) -> String? {
        guard let url = fields["success_action_redirect"] ?? fields["redirect"],
            ["http://", "https://"].contains(where: url.lowercased().hasPrefix),
            url.utf8.allSatisfy({ (33..<127).contains($0) })
        else { return nil }
        let query = [
            ("bucket", Array(request.bucket.utf8)), ("key", request.key),
            ("etag", Array("\"\(etag)\"".utf8)),
        ].map { "\($0)=\(URIText.encode($1, keepingSlashes: false))" }
        let address = url.prefix { $0 != "#" }
        let separator = address.contains("?") ? "&" : "?"
        return
            "\(address)\(separator)\(query.joined(separator: "&"))\(url.dropFirst(address.count))"
    }
}
