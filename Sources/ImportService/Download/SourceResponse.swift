import AsyncHTTPClient
import IngestAPI
import NIOCore
import NIOHTTP1
import S3Protocol
import UploadService

/// A response of a source. One with content counts against the server's limit until its body has been
/// read or it is dropped.
struct SourceResponse: Sendable {
    let response: HTTPClientResponse
    let slot: RequestLimits.Slot
    /// Other requests of this peer may have caused a refusal.
    var isCrowded = false

    var status: UInt { response.status.code }
    var headers: HTTPHeaders { response.headers }
    var hasContent: Bool { status == 200 || status == 206 }

    /// What the headers say about the whole object, if there is no `Content-Range`.
    var content: ObjectContent {
        let (etag, modified) = (headers.first(name: "ETag"), headers.first(name: "Last-Modified"))
        var content = ObjectContent(version: etag ?? modified)
        if !headers.contains(name: "Transfer-Encoding") {
            content.byteCount = headers.first(name: "Content-Length").flatMap(Self.count)
        }
        content.isStrong = etag.map { !$0.uppercased().hasPrefix("W/") } ?? (strongDate != nil)
        return content
    }

    /// `Last-Modified`, unless the object could change again within that second (RFC 9110, 8.8.2.2).
    var strongDate: String? {
        guard let text = headers.first(name: "Last-Modified"),
            let modified = WallTime(httpDate: text),
            let sent = headers.first(name: "Date").flatMap(WallTime.init(httpDate:))
        else { return nil }
        return modified.seconds < sent.seconds ? text : nil
    }

    /// The content codings in lower case; `nil` without any.
    var coding: String? {
        let codings = headers[canonicalForm: "Content-Encoding"].map { $0.lowercased() }
            .filter { $0 != "identity" && !$0.isEmpty }
        return codings.isEmpty ? nil : codings.joined(separator: ", ")
    }

    /// - Parameter detail: Follows the status in the reason.
    func fault(detail: String = "") -> SourceFault {
        let pause = headers.first(name: "Retry-After").flatMap { RetryAfter.delay($0, now: .now) }
        let kind: SourceFault.Kind =
            switch status {
            case 412, 416: .changed
            case 429: .throttled(pause)
            case 503: pause == nil && detail.isEmpty && !isCrowded ? .temporary : .throttled(pause)
            // RFC 9110, section 15, treats the statuses that it does not define as 500.
            case 408, 500, 502, 504, 506...599: .temporary
            default: .permanent
            }
        // The server's own reason phrase could repeat the request.
        let phrase = HTTPResponseStatus(statusCode: Int(status)).reasonPhrase
        let name = phrase.isEmpty ? "\(status)" : "\(status) \(phrase)"
        var fault = SourceFault(kind, "the server responded \(name)\(detail)")
        (fault.status, fault.isCrowded) = (status, isCrowded)
        return kind == .changed ? .changed : fault
    }

    func collect(upTo byteLimit: Int) async throws -> [UInt8] {
        defer { slot.release() }
        return try await SourceClient.translating {
            Array(buffer: try await response.body.collect(upTo: byteLimit))
        }
    }

    /// Some servers send a range with status 200.
    ///
    /// - Precondition: `hasContent`
    func opened(isRange: Bool) throws -> OpenedObject {
        let codings = headers[canonicalForm: "Transfer-Encoding"].map { $0.lowercased() }
        if let coding = codings.first(where: { !["chunked", "identity"].contains($0) }) {
            throw SourceFault(
                .permanent,
                "the server sent Transfer-Encoding: \(coding.prefix(32)), which was not requested")
        }
        var pieces = response.body.makeAsyncIterator()
        var object = OpenedObject(content: content) { [slot] in
            let piece = try await SourceClient.translating { try await pieces.next() }
            if piece == nil { slot.release() }
            return piece
        }
        let length = object.content.byteCount
        object.isDelimited = length != nil || headers.contains(name: "Transfer-Encoding")
        let label = headers.first(name: "Content-Range")
        guard status == 206 || isRange && label != nil else { return object }
        let fields = (label ?? "").split { " =-/".contains($0) }
        guard fields.count == 4, fields[0].lowercased() == "bytes",
            let first = Self.count(fields[1]),
            let last = Self.count(fields[2]), first <= last,
            length ?? last + 1 - first == last + 1 - first,
            fields[3] == "*" || last < Self.count(fields[3]) ?? 0
        else { throw SourceFault.wrongRange }
        (object.range, object.content.byteCount) = (first..<last + 1, Self.count(fields[3]))
        return object
    }

    /// Limited, so that sums cannot overflow.
    static func count(_ text: some StringProtocol) -> Int? {
        Int(text).flatMap { (0..<1 << 50).contains($0) ? $0 : nil }
    }
}
