import IngestAPI

/// A URL that is presigned with Signature Version 2, the default of boto3 and s3cmd.
package struct Version2Link: Sendable {
    static let parameters = ["AWSAccessKeyId", "Signature", "Expires"]
    /// The supported parameters that this version signs.
    private static let subresources =
        [
            "acl", "delete", "location", "partNumber", "tagging", "uploadId", "uploads",
            "versionId", "versioning", "versions",
        ] + ObjectAttributes.storedHeaders.map { "response-" + $0 }

    package let accessKey: String
    private let signature: String
    /// Seconds since 1970.
    private let end: Int
    private let request: S3Request

    /// - Returns: `nil` if the request is no such link.
    package init?(_ request: S3Request) throws(S3Error) {
        let head = request.head
        guard let key = head.parameter("AWSAccessKeyId") else { return nil }
        guard head["authorization"] == nil, head.parameter("X-Amz-Algorithm") == nil else {
            throw S3Error(.invalidArgument, "a request can have only one signature")
        }
        guard let signature = head.parameter("Signature"),
            let end = head.parameter("Expires")?.lossyText.naturalNumber
        else {
            throw S3Error(
                .accessDenied,
                "AWSAccessKeyId requires Signature, and Expires in seconds since 1970")
        }
        accessKey = key.lossyText
        self.signature = signature.lossyText
        self.end = end
        self.request = request
    }

    package func verify(secret: String, now: WallTime) throws(S3Error) {
        guard now.seconds <= end else {
            throw S3Error(
                .accessDenied, "the presigned URL expired \(now.seconds - Int64(end)) s ago")
        }
        let head = request.head
        let fields = head.amazonFields.sorted(by: <).map { "\($0):\($1)" }
        // As with Version 4, a link that names no content type allows any. Browsers always send one.
        for type in Set([head["content-type"] ?? "", ""]) {
            let lines = [head.method, head["content-md5"] ?? "", type, "\(end)"] + fields
            // With a line feed, one field in the query could stand for two that were signed.
            guard !lines.contains(where: { $0.utf8.contains(10) }) else { continue }
            for path in paths {
                let text = (lines + [path + query]).joined(separator: "\n")
                if Signer.areEqual(Signer.version2Signature(of: text, secret: secret), signature) {
                    return
                }
            }
        }
        throw S3Error(
            .signatureDoesNotMatch,
            "the signature is wrong; check the secret key, and send the Content-Type, Content-MD5 "
                + "and x-amz- headers that the link was made for")
    }

    /// `/BUCKET/KEY`, normalized and as it was sent. The host is not signed, so both name the bucket.
    private var paths: Set<String> {
        let bucket = "/" + URIText.encode(request.bucket.utf8, keepingSlashes: false)
        let sent = (request.isVirtualHosted ? bucket : "") + request.head.encodedPath
        return [sent, bucket + "/" + URIText.encode(request.key, keepingSlashes: true)]
    }

    private var query: String {
        let signed = request.head.parameters.filter { Self.subresources.contains($0.name) }
            .sorted { $0.name < $1.name }
            .map { $0.value.isEmpty ? $0.name : "\($0.name)=\($0.value.lossyText)" }
        return signed.isEmpty ? "" : "?" + signed.joined(separator: "&")
    }
}
