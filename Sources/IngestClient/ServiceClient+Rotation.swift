import IngestAPI

extension ServiceClient {
    /// Creates the successor of a token, which is given by ID or name.
    ///
    /// - Parameter query: As `RotationParameters` reads it.
    package func rotateToken(_ id: String, _ query: [QueryItem]) async throws -> TokenDocument {
        let path = APIPath.token(escaped(id)) + "/rotate"
        return try decoded(try await call(request(.POST, path, query)).bytes)
    }
}
