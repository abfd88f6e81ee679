import Hummingbird
import IngestAPI
import NIOCore
import Pinset

/// Small bodies, which are read into memory.
extension APICall {
    private static let bodyByteLimit = 1 << 20

    /// Reads a body of at most 1 MiB, which counts against the `BodyBudget` until `use` returns.
    func withBody<Value>(_ use: ([UInt8]) async throws -> Value) async throws -> Value {
        let (budget, limit) = (BodyBudget.shared, Self.bodyByteLimit)
        let declared = request.headers[.contentLength].flatMap { Int($0) } ?? limit
        return try await budget.withMemory(byteCount: min(declared, limit), for: token?.owner) {
            try await use(budget.withDeadline(for: context, receiveBody))
        }
    }

    /// For a body that is decoded immediately.
    package func body() async throws -> [UInt8] { try await withBody { $0 } }

    /// The query, followed by the parameters of a URL-encoded body.
    func queryAndForm() async throws -> [QueryItem] {
        let type = request.headers[.contentType]?.lowercased() ?? ""
        guard type.hasPrefix("application/x-www-form-urlencoded") else { return try query() }
        guard let form = String(validating: try await body(), as: UTF8.self) else {
            throw Problem(.badParameter, "the form is not UTF-8; percent-encode its values")
        }
        return try query() + QueryString.parse(form)
    }

    private func receiveBody() async throws -> [UInt8] {
        context.acceptBody()
        var bytes: [UInt8] = []
        for try await piece in request.body {
            bytes += Array(buffer: piece)
            guard bytes.count <= Self.bodyByteLimit else {
                throw Problem(.bodyTooLarge, "the body is longer than 1 MiB")
            }
        }
        try Safeguard.check(trailers: await context.trailers() ?? [:])
        return bytes
    }
}
