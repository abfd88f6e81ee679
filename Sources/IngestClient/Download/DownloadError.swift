import IngestAPI

/// Why content cannot be found or saved.
package enum DownloadError: Error, CustomStringConvertible {
    /// The reference, the destination or the connection does not allow it.
    case failed(String)
    /// The service does not know the reference.
    case unresolved(ErrorDocument)
    /// The service refuses to send a block that it finds corrupt.
    case corrupt(ErrorDocument)

    package var description: String {
        switch self {
        case .failed(let message): message
        case .unresolved(let document), .corrupt(let document): document.message
        }
    }

    /// Runs a request for a block. The service refuses to send one that it finds corrupt.
    static func namingCorruption(_ request: () async throws -> [UInt8]) async throws -> [UInt8] {
        do {
            return try await request()
        } catch ClientError.refused(let document)
            where document.type == ErrorCode.internalError.type
        {
            throw DownloadError.corrupt(document)
        }
    }
}
