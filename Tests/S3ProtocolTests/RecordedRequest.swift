import Foundation
import IngestAPI
import S3Protocol
import Testing

/// A request as botocore sends it.
struct RecordedRequest: Decodable, Sendable, CustomTestStringConvertible {
    struct File: Decodable {
        let accessKey: String
        let secret: String
        /// Of the content of every upload.
        let checksums: [String: String]
        let requests: [RecordedRequest]
    }

    static let file = try! JSONDecoder().decode(
        File.self,
        from: Data(
            contentsOf: URL(fileURLWithPath: #filePath).deletingLastPathComponent()
                .appendingPathComponent("Vectors/requests.json")))
    static let all = file.requests
    static let uploads = all.filter { $0.operation == "PutObject" }
    static let presigned = all.first { $0.target.contains("X-Amz-Signature") }!

    let operation: String
    let method: String
    var target: String
    var headers: [String: String]
    let key: String
    var body: Data
    let content: Data

    var testDescription: String { "\(operation) \(headers["X-Amz-Content-SHA256"] ?? "")" }

    func head() throws -> RequestHead {
        try RequestHead(method: method, target: target, headers: headers.map { ($0, $1) })
    }

    func time() throws -> WallTime {
        try #require(head()["x-amz-date"].flatMap(WallTime.init(signingText:)))
    }

    @discardableResult
    func verify(secret: String = file.secret, after seconds: Int64 = 0) throws -> SignatureChain {
        let signature = try #require(try RequestSignature(of: head()))
        return try signature.verify(
            head(), secret: secret, now: WallTime(seconds: time().seconds + seconds))
    }

    func decode(pieceByteCount: Int = .max) throws -> (content: Data, summary: BodySummary) {
        var decoder = BodyDecoder(
            try BodyDescription(head(), chain: verify(), byteLimit: S3Limits.bodyByteCount))
        var (content, rest) = (Data(), Array(body)[...])
        while !rest.isEmpty {
            let piece = Array(rest.prefix(pieceByteCount))
            for range in try piece.withUnsafeBytes({ try decoder.decode($0) }) {
                content += piece[range]
            }
            rest = rest.dropFirst(piece.count)
        }
        return (content, try decoder.finish())
    }
}

func head(_ method: String, _ target: String, _ headers: [String: String] = [:]) throws
    -> RequestHead
{
    try RequestHead(method: method, target: target, headers: headers.map { ($0, $1) })
}

/// The code of the error that `body` throws.
func failure(_ body: () throws -> Any) -> S3Error.Code? {
    do {
        _ = try body()
        return nil
    } catch {
        return (error as? S3Error)?.code ?? .internalError
    }
}
