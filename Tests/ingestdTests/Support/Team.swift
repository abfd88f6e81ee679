import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

/// Calls the API with a cluster-wide token.
struct Team {
    let api: InProcessAPI
    let id: String
    private let secret: String

    init(_ api: InProcessAPI, scopes: String = "ingest", quota: String = "") async throws {
        try await self.init(api, query: "scopes=\(scopes)&quota=\(quota)")
    }

    /// - Parameter query: The parameters of `POST /tokens`.
    init(_ api: InProcessAPI, query: String) async throws {
        let reply = try await api.send(.post, "/tokens?" + query)
        try self.init(api, token: reply.json(TokenDocument.self))
    }

    init(_ api: InProcessAPI, token: TokenDocument) throws {
        self.api = api
        id = token.id
        secret = try #require(token.token)
    }

    func send(
        _ method: HTTPRequest.Method, _ target: String, headers: HTTPFields = [:],
        bytes: [UInt8] = []
    ) async throws -> InProcessAPI.Reply {
        var headers = headers
        headers[.authorization] = "Bearer " + secret
        headers[.contentLength] = "\(bytes.count)"
        return try await api.send(method, target, as: nil, headers: headers, bytes: bytes)
    }

    /// Uploads a directory and returns its root.
    func add(_ files: KeyValuePairs<String, String>, _ query: String) async throws -> String {
        try await api.add(files, query, as: nil, headers: [.authorization: "Bearer " + secret])
    }

    /// Opens a resumable upload and returns its path.
    func open(_ query: String = "") async throws -> String {
        try #require(try await send(.post, "/uploads?" + query).headers[.location])
    }

    func append(_ bytes: [UInt8], to path: String, at offset: Int = 0, isLast: Bool = false)
        async throws -> InProcessAPI.Reply
    {
        let headers: HTTPFields = [
            .contentType: "application/partial-upload", .uploadOffset: "\(offset)",
            .uploadComplete: isLast ? "?1" : "?0",
        ]
        return try await send(.patch, path, headers: headers, bytes: bytes)
    }

    /// Sends a whole upload in one request.
    func upload(_ bytes: [UInt8], _ query: String = "", key: String? = nil) async throws
        -> InProcessAPI.Reply
    {
        var headers: HTTPFields = [.uploadComplete: "?1"]
        headers[.idempotencyKey] = key
        return try await send(.post, "/uploads?" + query, headers: headers, bytes: bytes)
    }

    func store(_ bytes: [UInt8], _ query: String = "", key: String? = nil) async throws -> String {
        try #require(try await upload(bytes, query, key: key).json(AddedOutput.self).cid)
    }

    /// Bytes in which no chunk repeats, and which differ for each seed.
    static func content(_ byteCount: Int, seed: UInt64 = 0) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: byteCount)
        for (number, start) in stride(from: 0, to: byteCount - 8, by: 4096).enumerated() {
            let mark = withUnsafeBytes(of: seed << 32 + UInt64(number)) { Array($0) }
            bytes.replaceSubrange(start..<start + 8, with: mark)
        }
        return bytes
    }
}

extension InProcessAPI.Reply {
    var text: String { String(decoding: body, as: UTF8.self) }

    var isOverQuota: Bool { status == 403 && text.contains("quota-exceeded") }
}
