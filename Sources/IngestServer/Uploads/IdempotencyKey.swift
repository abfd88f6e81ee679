import HTTPTypes
import Hummingbird
import Multiformats
import Pinset
import ShardPlanner
import UploadService

/// The `Idempotency-Key` of a request that opens an upload. Each owner has its own keys.
struct IdempotencyKey {
    private let text: String

    /// `nil` if the request has no key.
    init?(_ request: Request) throws {
        guard let text = request.headers[.idempotencyKey] else { return nil }
        guard (1...256).contains(text.utf8.count) else {
            throw Problem(.badRequest, "Idempotency-Key must have 1 to 256 bytes")
        }
        self.text = text
    }

    /// The ID of the upload that the request opens, however often it is repeated.
    func uploadID(for call: APICall, maker: UploadMaker) async throws -> UploadID? {
        if call.isForwarded, let id = call.request.headers[.uploadID].flatMap({ UploadID($0) }) {
            return id
        }
        let unowned = try Self.id(of: "upload \(text)")
        guard let owner = call.token?.owner else { return unowned }
        // Releases up to 0.2.0 derived the ID from the key alone.
        if let unowned, try await maker.record(of: unowned)?.options.owner == owner {
            return unowned
        }
        return try Self.id(of: "owner \(owner) upload \(text)")
    }

    private static func id(of text: String) throws -> UploadID? {
        let digest = try Array(text.utf8).withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
        return UploadID(bytes: digest[..<16])
    }
}
