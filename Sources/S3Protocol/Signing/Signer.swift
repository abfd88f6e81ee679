import IngestAPI
import Multiformats

/// Computes the signatures of AWS Signature Version 4 for one secret, time and region.
package struct Signer: Sendable {
    static let algorithm = "AWS4-HMAC-SHA256"
    static let unsignedPayload = "UNSIGNED-PAYLOAD"

    private let key: [UInt8]
    private let time: String
    /// `DATE/REGION/s3/aws4_request`.
    let scope: String

    init(secret: String, time: WallTime, region: String) {
        self.time = time.signingText
        let parts = [String(self.time.prefix(8)), region, "s3", "aws4_request"]
        scope = parts.joined(separator: "/")
        key = parts.reduce(Array(("AWS4" + secret).utf8)) { Digest.authenticate($1.utf8, key: $0) }
    }

    /// - Parameters:
    ///   - path: Percent-encoded.
    ///   - headers: The names of the signed headers.
    func signature(of head: RequestHead, path: String, headers: [String], payload: String) -> String
    {
        let query = head.parameters.filter { $0.name != "X-Amz-Signature" }.map {
            (
                URIText.encode($0.name.utf8, keepingSlashes: false),
                URIText.encode($0.value, keepingSlashes: false)
            )
        }
        let fields = headers.map { name in
            let words = (head.headers[name] ?? "").utf8.split(whereSeparator: \.isBlank)
            return "\(name):\(words.map(\.lossyText).joined(separator: " "))\n"
        }
        let request = [
            head.method, path, query.sorted(by: <).map { "\($0)=\($1)" }.joined(separator: "&"),
            fields.joined(), headers.joined(separator: ";"), payload,
        ]
        return sign(Self.algorithm, [Self.hash(request.joined(separator: "\n"))])
    }

    func signature(ofChunk digest: [UInt8], after previous: String) -> String {
        sign(Self.algorithm + "-PAYLOAD", [previous, Self.emptyHash, Hexadecimal.text(digest)])
    }

    /// - Parameter trailer: Its `name:value` lines, each with a line feed.
    func signature(ofTrailer trailer: String, after previous: String) -> String {
        sign(Self.algorithm + "-TRAILER", [previous, Self.hash(trailer)])
    }

    func signature(ofText text: String) -> String {
        Hexadecimal.text(Digest.authenticate(text.utf8, key: key))
    }

    static func version2Signature(of text: String, secret: String) -> String {
        Base64.text(Digest.authenticate(text.utf8, key: Array(secret.utf8), with: .sha1))
    }

    /// Reads `KEY/DATE/REGION/s3/aws4_request`; `nil` also if the date is not that of `time`.
    static func parse(credential: String, at time: WallTime) -> (key: String, region: String)? {
        let scope = credential.split(separator: "/", omittingEmptySubsequences: false)
        guard scope.count == 5, scope[1] == time.signingText.prefix(8), scope[3] == "s3",
            scope[4] == "aws4_request"
        else { return nil }
        return (String(scope[0]), String(scope[2]))
    }

    /// Compares in constant time.
    static func areEqual(_ left: String, _ right: String) -> Bool {
        left.utf8.count == right.utf8.count
            && zip(left.utf8, right.utf8).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    /// The path and query of a URL that allows one request without further credentials.
    ///
    /// - Parameters:
    ///   - host: As the client will send it in `Host`.
    ///   - path: `/BUCKET/KEY`, not encoded.
    package static func presignedTarget(
        method: String, host: String, path: [UInt8], keys: KeyPair, region: String, time: WallTime,
        validSeconds: Int64
    ) throws(S3Error) -> String {
        let signer = Signer(secret: keys.secret, time: time, region: region)
        let credential = "\(keys.accessKey)/\(signer.scope)"
        let encodedPath = URIText.encode(path, keepingSlashes: true)
        let target =
            "\(encodedPath)?X-Amz-Algorithm=\(algorithm)"
            + "&X-Amz-Credential=\(URIText.encode(credential.utf8, keepingSlashes: false))"
            + "&X-Amz-Date=\(signer.time)&X-Amz-Expires=\(validSeconds)&X-Amz-SignedHeaders=host"
        let head = try RequestHead(method: method, target: target, headers: [("host", host)])
        let signature = signer.signature(
            of: head, path: encodedPath, headers: ["host"], payload: unsignedPayload)
        return "\(target)&X-Amz-Signature=\(signature)"
    }

    private static let emptyHash = hash("")

    private static func hash(_ text: String) -> String {
        Hexadecimal.text(Digest.Function.sha256.hash(text.utf8))
    }

    private func sign(_ algorithm: String, _ lines: [String]) -> String {
        signature(ofText: ([algorithm, time, scope] + lines).joined(separator: "\n"))
    }
}

/// A request's verified signature, from which those of its chunks follow.
package struct SignatureChain: Sendable {
    let signer: Signer
    var previous: String

    mutating func verify(_ signature: String?, ofChunk digest: [UInt8]) throws(S3Error) {
        try advance(to: signer.signature(ofChunk: digest, after: previous), given: signature)
    }

    mutating func verify(_ signature: String?, ofTrailer trailer: String) throws(S3Error) {
        try advance(to: signer.signature(ofTrailer: trailer, after: previous), given: signature)
    }

    private mutating func advance(to expected: String, given: String?) throws(S3Error) {
        guard Signer.areEqual(expected, given ?? "") else {
            throw S3Error(
                .signatureDoesNotMatch, "the signature of a chunk or trailer of the body is wrong")
        }
        previous = expected
    }
}
