import IngestAPI

/// The Version 4 signature that a request carries in its `Authorization` header or its query.
package struct RequestSignature: Sendable {
    package let accessKey: String
    private let region: String
    private let time: WallTime
    private let headers: [String]
    private let signature: String
    /// `nil` unless the request is presigned.
    private let validSeconds: Int64?

    /// - Returns: `nil` for an anonymous request.
    package init?(of head: RequestHead) throws(S3Error) {
        let isPresigned = head.parameter("X-Amz-Algorithm") != nil
        guard let fields = try isPresigned ? Self.queryFields(head) : Self.headerFields(head) else {
            return nil
        }
        func malformed(_ reason: String) -> S3Error {
            S3Error(
                isPresigned ? .authorizationQueryParametersError : .authorizationHeaderMalformed,
                reason)
        }
        guard let credential = fields["Credential"], let names = fields["SignedHeaders"],
            let signature = fields["Signature"]
        else { throw malformed("Credential, SignedHeaders and Signature are required") }
        guard
            let time = head["x-amz-date"].flatMap(WallTime.init(signingText:))
                ?? head["date"].flatMap(WallTime.init(httpDate:))
        else { throw S3Error(.accessDenied, "a valid X-Amz-Date or Date is required") }
        guard let scope = Signer.parse(credential: credential, at: time) else {
            throw malformed(
                "Credential must be KEY/DATE/REGION/s3/aws4_request, with the request's date")
        }
        validSeconds = fields["Expires"]?.naturalNumber.map { Int64($0) }
        guard !isPresigned || (1...S3Limits.presignedSeconds).contains(validSeconds ?? 0) else {
            throw malformed("X-Amz-Expires must be 1 to \(S3Limits.presignedSeconds) seconds")
        }
        (accessKey, region) = scope
        headers = names.fields(separatedBy: ";")
        self.time = time
        self.signature = signature
    }

    /// Checks the signature and its age. Every region is accepted.
    package func verify(_ head: RequestHead, secret: String, now: WallTime) throws(S3Error)
        -> SignatureChain
    {
        try checkTime(now)
        try checkCoverage(of: head)
        guard
            let payload = head["x-amz-content-sha256"]
                ?? validSeconds.map({ _ in Signer.unsignedPayload })
        else { throw S3Error(.invalidRequest, "the header x-amz-content-sha256 is required") }
        let signer = Signer(secret: secret, time: time, region: region)
        // Some clients sign the path as they send it, without normalizing its encoding.
        for path in [URIText.encode(head.path, keepingSlashes: true), head.encodedPath] {
            let expected = signer.signature(
                of: head, path: path, headers: headers, payload: payload)
            if Signer.areEqual(expected, signature) {
                return SignatureChain(signer: signer, previous: expected)
            }
        }
        throw S3Error(
            .signatureDoesNotMatch,
            "the signature is wrong; check the secret key, and that no proxy changes the Host header "
                + "or the path")
    }

    private func checkTime(_ now: WallTime) throws(S3Error) {
        let age = now.seconds - time.seconds
        if let validSeconds, age > validSeconds {
            throw S3Error(.accessDenied, "the presigned URL expired \(age - validSeconds) s ago")
        }
        guard age >= -S3Limits.clockSkewSeconds, age <= validSeconds ?? S3Limits.clockSkewSeconds
        else {
            throw S3Error(
                .requestTimeTooSkewed,
                "the request's time is \(time), but the server's is \(now); correct the clock")
        }
    }

    /// An unsigned `x-amz-copy-source` would turn a link for one upload into one for any download.
    private func checkCoverage(of head: RequestHead) throws(S3Error) {
        let required = head.headers.keys.filter {
            $0.hasPrefix("x-amz-") && $0 != "x-amz-content-sha256"
        }
        if let name = (["host"] + required.sorted()).first(where: { !headers.contains($0) }) {
            throw S3Error(.accessDenied, "the header \(name.prefix(100)) must be signed")
        }
    }

    private static func queryFields(_ head: RequestHead) throws(S3Error) -> [String: String]? {
        guard head["authorization"] == nil else {
            throw S3Error(
                .invalidArgument, "a presigned request cannot have an Authorization header")
        }
        guard head.parameter("X-Amz-Algorithm")?.lossyText == Signer.algorithm else {
            throw unsupportedAlgorithm
        }
        var fields: [String: String] = [:]
        for name in ["Credential", "SignedHeaders", "Signature", "Expires"] {
            fields[name] = head.parameter("X-Amz-" + name)?.lossyText
        }
        return fields
    }

    private static func headerFields(_ head: RequestHead) throws(S3Error) -> [String: String]? {
        guard let header = head["authorization"] else { return nil }
        guard let (algorithm, rest) = header.halves(at: " "), algorithm == Signer.algorithm else {
            throw unsupportedAlgorithm
        }
        // Nothing signs this header, so an `Expires` in it must not extend the request's life.
        let pairs = rest.fields(separatedBy: ",").compactMap { $0.halves(at: "=") }
        return Dictionary(pairs.filter { $0.0 != "Expires" }) { first, _ in first }
    }

    private static let unsupportedAlgorithm = S3Error(
        .invalidRequest,
        "the authorization mechanism is not supported; use \(Signer.algorithm) (signature version s3v4)"
    )
}
