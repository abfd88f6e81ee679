import IngestAPI

/// The signature of a POST form's policy, with Signature Version 4 or 2.
package struct FormSignature: Sendable {
    package let accessKey: String
    private let policy: String
    private let signature: String
    /// `nil` for Version 2.
    private let scope: (time: WallTime, region: String)?

    /// - Returns: `nil` for an anonymous form.
    package init?(of form: PostForm) throws(S3Error) {
        func field(_ name: String) throws(S3Error) -> String {
            guard let value = form.fields[name] else {
                throw S3Error(.invalidArgument, "a signed form needs the field '\(name)'")
            }
            return value
        }
        if let credential = form.fields["x-amz-credential"] {
            guard try field("x-amz-algorithm") == Signer.algorithm,
                let time = WallTime(signingText: try field("x-amz-date")),
                let (key, region) = Signer.parse(credential: credential, at: time)
            else {
                throw S3Error(
                    .invalidArgument,
                    "x-amz-algorithm must be \(Signer.algorithm), and x-amz-credential must be "
                        + "KEY/DATE/REGION/s3/aws4_request with the date of x-amz-date")
            }
            (accessKey, scope) = (key, (time, region))
            signature = try field("x-amz-signature")
        } else if let key = form.fields["awsaccesskeyid"] {
            (accessKey, scope) = (key, nil)
            signature = try field("signature")
        } else {
            return nil
        }
        policy = try field("policy")
    }

    /// The policy has the time limit.
    package func verify(secret: String) throws(S3Error) {
        let expected =
            scope.map { Signer(secret: secret, time: $0, region: $1).signature(ofText: policy) }
            ?? Signer.version2Signature(of: policy, secret: secret)
        guard Signer.areEqual(expected, signature) else {
            throw S3Error(
                .signatureDoesNotMatch, "the signature of the policy is wrong; check the secret key"
            )
        }
    }
}
