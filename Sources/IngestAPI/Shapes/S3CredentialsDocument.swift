/// What an S3 client needs in order to act as the calling token.
package struct S3CredentialsDocument: Codable, Equatable, Sendable {
    /// A URL without a path.
    package let endpoint: String
    package let region: String
    package let accessKey: String
    package let secretKey: String

    private enum CodingKeys: String, CodingKey {
        case endpoint, region
        case accessKey = "access_key"
        case secretKey = "secret_key"
    }

    package init(endpoint: String, region: String, accessKey: String, secretKey: String) {
        self.endpoint = endpoint
        self.region = region
        self.accessKey = accessKey
        self.secretKey = secretKey
    }
}

extension APIPath {
    package static let s3Credentials = "/s3/credentials"
}
