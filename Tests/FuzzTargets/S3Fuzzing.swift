import IngestAPI
import S3Protocol

/// The parsers of the S3 listener.
enum S3Fuzzing {
    /// The input is `METHOD TARGET` and one `name:value` per line.
    static func request(_ bytes: [UInt8]) {
        let lines = bytes.split(separator: 10)
        guard let words = lines.first?.split(separator: 32), words.count == 2 else { return }
        let headers = lines.dropFirst().map { line in
            let name = line.prefix { $0 != UInt8(ascii: ":") }
            return (name.lossyText, line.dropFirst(name.count + 1).lossyText)
        }
        guard
            let head = try? RequestHead(
                method: words[0].lossyText, target: words[1].lossyText, headers: headers)
        else { return }
        let now = WallTime(seconds: 1_700_000_000)
        let chain = try? RequestSignature(of: head)?.verify(head, secret: "unknown", now: now)
        precondition(chain == nil, "the corpus has no signature with this secret")
        _ = try? BodyDescription(head, chain: nil, byteLimit: 100)
        _ = try? Conditions(head).allowRead(etag: "e", modified: now)
        _ = try? MultipartChecksum(of: head)
        if let range = try? CopySource(head).range(inObjectOf: 100) {
            precondition(range.upperBound <= 100)
        }
        if let attributes = try? ObjectAttributes(of: head) {
            precondition(ObjectAttributes(stored: attributes.stored) == attributes)
        }
        guard let request = try? S3Request(head, domains: ["localhost"]) else { return }
        let link: Void? = try? Version2Link(request)?.verify(secret: "unknown", now: now)
        precondition(link == nil, "the corpus has no signature with this secret")
        _ = try? ObjectKey(request.key)
        _ = BucketName.versionReadings(of: request.bucket)
        guard let query = try? ListingQuery(request) else { return }
        let listing = ObjectListing().document(for: request, query, owner: request.bucket)
        let root =
            query.operation == .listObjectVersions ? "ListVersionsResult" : "ListBucketResult"
        precondition((try? XMLTree(parsing: listing, root: root)) != nil)
    }

    /// An `aws-chunked` body has the same content and verdict in one piece as byte by byte.
    static func chunkedBody(_ bytes: [UInt8]) {
        precondition(decode([bytes]) == decode(bytes.map { [$0] }))
    }

    /// The input is a document, and also text that must survive being written and read.
    static func document(_ bytes: [UInt8]) {
        _ = try? Deletion(document: bytes)
        if let head = try? RequestHead(method: "POST", target: "/", headers: []) {
            _ = try? MultipartCompletion(head, document: bytes).etag
        }
        let written = XMLWriter.document("A") { $0.append(bytes.lossyText) }
        precondition(
            (try? XMLTree(parsing: written, root: "A"))?.content == Array(bytes.lossyText.utf8))
    }

    /// The input is a form, which is the same in pieces, and also a policy, tags and an ACL.
    static func form(_ bytes: [UInt8], pieces: [ArraySlice<UInt8>]) {
        _ = try? PostPolicy(json: bytes)
        if let tags = try? TagSet(document: bytes, limit: 10) {
            precondition((try? TagSet(query: tags.stored ?? "", limit: 10)) == tags)
            precondition((try? TagSet(document: tags.document, limit: 10)) == tags)
        }
        if let head = try? RequestHead(method: "PUT", target: "/", headers: []) {
            try? PrivateACL(owner: "o").check(head, document: bytes)
        }
        let (whole, cut) = (try? decode(form: [bytes[...]]), try? decode(form: pieces))
        precondition(whole?.form == cut?.form && whole?.content == cut?.content)
        guard let form = whole?.form else { return }
        let signature: Void? = try? FormSignature(of: form)?.verify(secret: "unknown")
        precondition(signature == nil, "the corpus has no signature with this secret")
        _ = try? form.checkPolicy(bucket: "photos", now: WallTime(seconds: 1_700_000_000))
        guard let request = try? form.request(in: "photos") else { return }
        _ = try? ObjectAttributes(of: request.head)
        let redirect = form.redirect(for: request, etag: "e") ?? ""
        precondition(redirect.utf8.allSatisfy { (33..<127).contains($0) })
    }

    private static func decode(form pieces: [ArraySlice<UInt8>]) throws
        -> (form: PostForm?, content: [UInt8])
    {
        var decoder = try FormDecoder(contentType: "multipart/form-data; boundary=b")
        var content: [UInt8] = []
        for piece in pieces {
            try piece.withUnsafeBytes { bytes in try decoder.decode(bytes) { content += $0 } }
        }
        try decoder.finish()
        return (decoder.form, content)
    }

    private static func decode(_ pieces: [[UInt8]]) -> Result<[UInt8], S3Error> {
        let headers = [
            ("x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"),
            ("x-amz-trailer", "x-amz-checksum-crc32c"),
        ]
        do {
            let head = try RequestHead(method: "PUT", target: "/", headers: headers)
            var decoder = BodyDecoder(try BodyDescription(head, chain: nil, byteLimit: .max))
            var content: [UInt8] = []
            for piece in pieces {
                content += try piece.withUnsafeBytes { try decoder.decode($0) }.flatMap {
                    piece[$0]
                }
            }
            let summary = try decoder.finish()
            precondition(summary.byteCount == content.count)
            return .success(content)
        } catch let error as S3Error {
            return .failure(error)
        } catch {
            preconditionFailure("\(error)")
        }
    }
}
