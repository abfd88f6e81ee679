import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import Pinset
import ShardPlanner
import UploadService

/// The `Idempotency-Key` of a request that adds, opens an upload or edits a dataset. Each owner has its own keys.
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
        let unowned = try UploadID(hashing: "upload \(text)")
        guard let owner = call.token?.owner else { return unowned }
        // Releases up to 0.2.0 derived the ID from the key alone.
        if try await maker.record(of: unowned)?.options.owner == owner {
            return unowned
        }
        return try UploadID(hashing: "owner \(owner) upload \(text)")
    }

    /// The same key with another path or query means another add.
    func addKey(for call: APICall) -> EditKey {
        let place = call.target.path.dropFirst().map {
            "/\($0.map(String.init).joined(separator: "."))"
        }.joined()
        return EditKey("\(call.token?.owner ?? "") add\(place) \(call.target.query) \(text)")
    }

    /// The same key with other parameters means another edit.
    func editKey(for parameters: EditParameters, by token: TokenRecord?) -> EditKey {
        let query = QueryString.encode(parameters.queryItems)
        return EditKey("\(token?.owner ?? "") \(parameters.operation.kind) \(query) \(text)")
    }
}
