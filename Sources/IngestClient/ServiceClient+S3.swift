import IngestAPI

extension ServiceClient {
    package func s3Credentials() async throws -> S3CredentialsDocument {
        try decoded(try await call(request(.GET, APIPath.s3Credentials)).bytes)
    }
}
