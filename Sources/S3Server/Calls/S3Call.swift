import EditService
import HTTPTypes
import Hummingbird
import IngestServer
import NIOCore
import Pinset
import S3Protocol
import Synchronization

/// The version that a request has read from. A tag or `latest` can mean another one next time.
final class ServedVersion: Sendable {
    let version = Mutex<Claim?>(nil)

    func describe(in response: inout Response) {
        guard let claim = version.withLock(\.self) else { return }
        response["x-ingestd-version"] = claim.version?.number.description
        response["x-ingestd-root"] = claim.root.description
    }
}

/// An authenticated request. Its extensions are the calls.
struct S3Call: Sendable {
    /// Passes the pieces of a body to its argument.
    typealias Source = (FileImporter.Sink) async throws -> Void

    /// Clients time out after about a minute without a byte.
    private static let keepAliveInterval = Duration.seconds(5)

    let request: S3Request
    let id: String
    /// `nil` without access control.
    let token: TokenRecord?
    let chain: SignatureChain?
    let http: Request
    let context: APIContext
    let store: BucketStore
    let parts: PartWriter
    /// As the client has addressed the bucket, with a final slash.
    let bucketURL: String
    let served: ServedVersion

    var head: RequestHead { request.head }
    var now: Int64 { LogTime.wallClock().milliseconds }

    var objectURL: String { bucketURL + URIText.encode(request.key, keepingSlashes: true) }

    func bucket() async throws -> Bucket {
        let bucket = try await store.bucket(request.bucket, for: token)
        if case .version(let claim, _) = bucket { served.version.withLock { $0 = claim } }
        return bucket
    }

    func writableBucket() async throws -> DraftBucket {
        try await store.writableBucket(request.bucket, for: token)
    }

    /// Applies a header that has the ID or the name of an owner.
    func checkOwner(of bucket: String, against header: String) async throws {
        guard let expected = head[header], !expected.isEmpty,
            let owner = try await store.find(bucket, for: token)?.owner, owner != expected,
            try await !store.driver.read({ $0.ownerIDs(matching: expected).contains(owner) })
        else { return }
        throw S3Error(.accessDenied, "the bucket's owner is not the one in \(header)")
    }

    /// The `Source` of every request but a form.
    func readBody(into take: FileImporter.Sink) async throws {
        var pieces = store.services.body(of: http, context: context)
        while let piece = try await pieces.next() { try await take(piece) }
    }

    /// Passes on the content of the body, which is verified only when this returns.
    func receive(
        _ expected: BodyDescription, from source: @escaping Source, into take: FileImporter.Sink
    )
        async throws -> BodySummary
    {
        // Only these bodies hold an upload slot, which bounds the number of rings.
        guard [.putObject, .postObject, .uploadPart].contains(request.operation),
            request.key.last != ObjectKey.slash, expected.byteBound ?? .max > SmallFile.byteLimit
        else {
            return try await receiveWithDeadline(expected, from: source, into: take)
        }
        let lanes = store.md5Lanes
        return try await lanes.withBody { body in
            var decoder = BodyDecoder(expected, md5: body.md5)
            try await receive(from: source, through: &decoder) {
                try await take($0)
                await lanes.append($0, to: body)
            }
            await lanes.finish(body)
            return try decoder.finish()
        }
    }

    private func receiveWithDeadline(
        _ expected: BodyDescription, from source: @escaping Source, into take: FileImporter.Sink
    ) async throws -> BodySummary {
        var decoder = BodyDecoder(expected)
        do {
            try await BodyBudget.shared.withDeadline(for: context) {
                try await receive(from: source, through: &decoder, into: take)
            }
        } catch let overdue as BodyBudget.Overdue {
            throw S3Error(.requestTimeout, overdue.description)
        }
        return try decoder.finish()
    }

    private func receive(
        from source: @escaping Source, through decoder: inout BodyDecoder,
        into take: FileImporter.Sink
    ) async throws {
        try await source { piece in
            for range in try piece.withUnsafeReadableBytes({ try decoder.decode($0) }) {
                var content = piece
                content.moveWriterIndex(to: piece.readerIndex + range.upperBound)
                content.moveReaderIndex(forwardBy: range.lowerBound)
                try await take(content)
            }
        }
    }

    /// Receives an XML body, which counts against the `BodyBudget` until `use` returns.
    func withDocument<Value>(_ use: ([UInt8]) async throws -> Value) async throws -> Value {
        let expected = try BodyDescription(
            head, chain: chain, byteLimit: S3Limits.documentByteCount,
            hasOwnChecksum: request.operation != .completeMultipartUpload)
        let byteCount = expected.byteCount ?? S3Limits.documentByteCount
        return try await BodyBudget.shared.withMemory(byteCount: byteCount, for: token?.owner) {
            var bytes: [UInt8] = []
            bytes.reserveCapacity(expected.byteCount ?? 0)
            _ = try await receive(expected, from: readBody) { bytes += $0.readableBytesView }
            return try await use(bytes)
        }
    }

    /// For a document that is parsed immediately.
    func receiveDocument() async throws -> [UInt8] { try await withDocument { $0 } }

    /// Responds with the document that `work` returns.
    ///
    /// - Parameter isLong: The status is 200 and is sent immediately. White space keeps the
    ///   connection open until the document or an error follows, as clients expect of these calls.
    func respond(isLong: Bool, _ work: @escaping @Sendable () async throws -> [UInt8]) async throws
        -> Response
    {
        guard isLong else { return .xml(try await work()) }
        let body = ResponseBody { writer in
            let (pieces, output) = AsyncStream.makeStream(of: [UInt8].self)
            try await withThrowingTaskGroup { group in
                group.addTask {
                    var document: [UInt8]
                    do {
                        document = try await work()
                    } catch {
                        document = store.failure(error, requestID: id).document(requestID: id)
                    }
                    output.yield(Array(document.dropFirst(XMLWriter.declaration.count)))
                    output.finish()
                }
                group.addTask {
                    while case .enqueued = output.yield([32]) {
                        try await Task.sleep(for: Self.keepAliveInterval)
                    }
                }
                do {
                    try await writer.write(ByteBuffer(bytes: XMLWriter.declaration))
                    for await piece in pieces { try await writer.write(ByteBuffer(bytes: piece)) }
                } catch {
                    // As with every write, a disconnect does not interrupt the work.
                    try await group.next()
                    throw error
                }
                group.cancelAll()
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: "application/xml"], body: body)
    }
}

extension Response {
    static func xml(_ document: [UInt8], status: Int = 200) -> Response {
        Response(
            status: .init(code: status), headers: [.contentType: "application/xml"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: document)))
    }

    static func xml(_ root: String, _ content: (inout XMLWriter) -> Void) -> Response {
        xml(XMLWriter.document(root, content))
    }

    /// A header by its name. Stored names were checked when they were written.
    subscript(name: String) -> String? {
        get { HTTPField.Name(name).flatMap { headers[$0] } }
        set { if let name = HTTPField.Name(name) { headers[name] = newValue } }
    }

    mutating func set(etag: String, checksum: Checksum?) {
        headers[.eTag] = "\"\(etag)\""
        guard let checksum else { return }
        self[checksum.algorithm.headerName] = checksum.text
        self["x-amz-checksum-type"] = checksum.type.rawValue
    }
}
