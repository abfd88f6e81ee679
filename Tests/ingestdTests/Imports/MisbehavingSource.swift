import CZlib
import Foundation
import Importer
import SeededRandom
import Unpacking
import VectorInputs

/// The objects of one seed, and the ways in which their server misbehaves.
struct MisbehavingSource {
    enum Kind: CaseIterable { case file, list, bucket, tar, zip }
    enum Validator: CaseIterable { case strong, changing, weak, date, recentDate, none }
    enum Ranges: CaseIterable {
        case honoured, short, status200, ignored, refused, fromStart, mislabelled, unlabelled
    }
    enum Head: CaseIterable { case right, refused, failing, tooShort, tooLong }
    enum Framing: CaseIterable { case length, chunked, close }
    enum Redirect: CaseIterable { case none, fixed, signed, mirrors }

    struct Request {
        let method: String
        let path: String
        let query: [String: String]
        let headers: [String: String]
    }

    struct Response: Sendable {
        var bytes: [UInt8]
        var closes = false
    }

    let kind: Kind
    let names: [String]
    private let validator: Validator
    private let ranges: Ranges
    private let head: Head
    private let framing: Framing
    private let redirect: Redirect
    private let isEncoded: Bool
    private let byteCount: Int
    private var random: SeededGenerator
    private var (cutCount, refusalCount, changeCount, serial) = (0, 0, 0, 0)
    private var revisions: [String: Int] = [:]
    /// Every content that each object has had.
    private(set) var contents: [String: Set<Data>] = [:]
    /// A body without a length was cut.
    private(set) var hasUndetectableCut = false
    private(set) var log: [String] = []

    init(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        func pick<Value>(_ values: [Value]) -> Value { values.randomElement(using: &random)! }
        (kind, head) = (pick(Kind.allCases), pick(Head.allCases + [.right, .right]))
        validator = pick(Validator.allCases + [.strong, .strong, .changing])
        ranges = pick(Ranges.allCases + [.honoured, .honoured])
        framing = pick(Framing.allCases + [.length])
        redirect = kind == .bucket ? .none : pick(Redirect.allCases + [.none, .none])
        isEncoded = kind != .bucket && pick([true, false, false, false, false])
        byteCount = pick([0, 1, 3000, 3000, 140_000, 140_000])
        names = (0..<([.list, .bucket].contains(kind) ? pick([2, 3]) : 1)).map { "f\($0)" }
        (cutCount, refusalCount) = (pick([0, 1, 2, 3]), pick([0, 0, 1, 3]))
        changeCount = validator == .changing ? pick([1, 2]) : 0
        self.random = random
        log = [
            "\(kind) \(validator) \(ranges) \(head) \(framing) \(redirect) \(isEncoded) \(byteCount)"
        ]
    }

    /// Each object's tag is the first word of its content.
    var hasTags: Bool {
        kind == .bucket && [.strong, .changing].contains(validator) && byteCount > 0
    }

    mutating func answer(_ request: Request) -> Response {
        let response = respond(to: request)
        let status = String(decoding: response.bytes.dropFirst(9).prefix(3), as: UTF8.self)
        log.append(
            "\(request.method) \(request.path) \(request.headers["range"] ?? ""): \(status), \(response.bytes.count)"
        )
        return response
    }

    private mutating func respond(to request: Request) -> Response {
        serial += 1
        if refusalCount > 0, Bool.random(using: &random) {
            refusalCount -= 1
            return empty([429, 503, 502].randomElement(using: &random)!)
        }
        if request.query["list-type"] != nil { return listing(request) }
        let name = String(request.path.split(separator: "/").last ?? "")
        if redirect != .none, request.query["at"] == nil {
            let target =
                [.fixed: "0", .signed: "0&secret=\(serial)", .mirrors: "\(serial % 2)"]
                as [Redirect: String]
            return empty(302, ["Location": "\(name)?at=\(target[redirect] ?? "")"])
        }
        if changeCount > 0,
            request.query["tagging"] != nil || Int.random(in: 0..<3, using: &random) == 0
        {
            (changeCount, revisions[name]) = (changeCount - 1, revisions[name, default: 0] + 1)
        }
        if request.query["tagging"] != nil {
            let tag = "<Tag><Key>variant</Key><Value>\(revisions[name, default: 0])</Value></Tag>"
            let document = Array("<Tagging><TagSet>\(tag)</TagSet></Tagging>".utf8)
            return Response(
                bytes: Self.head(200, ["Content-Length": "\(document.count)"]) + document)
        }
        // Without a strong validator, and on another mirror, the bytes differ under the same headers.
        let varies = [.weak, .recentDate, .none].contains(validator)
        let mirror = request.query["at"] == "1" ? 1000 : 0
        let body = body(of: name, variant: varies ? serial : revisions[name, default: 0] + mirror)
        var headers = validators(of: name)
        headers["Accept-Ranges"] = "bytes"
        if hasTags { headers["x-amz-tagging-count"] = "1" }
        if isEncoded { headers["Content-Encoding"] = "gzip" }
        if request.method == "HEAD" {
            if [.refused, .failing].contains(head) { return empty(head == .refused ? 403 : 500) }
            headers["Content-Length"] = "\(listedCount(body.count))"
            return Response(bytes: Self.head(200, headers))
        }
        if let wanted = request.headers["if-match"], wanted != headers["ETag"] { return empty(412) }
        guard let range = request.headers["range"], ranges != .ignored else {
            return send(200, headers, body[...])
        }
        let bounds = range.dropFirst(6).split(separator: "-").compactMap { Int($0) }
        guard ranges != .refused, bounds[0] < body.count else {
            return empty(ranges == .refused ? 501 : 416)
        }
        var (first, last) = (bounds[0], min(bounds.dropFirst().first ?? .max, body.count - 1))
        if ranges == .short { last = min(last, first + 50_000) }
        if ranges == .fromStart { first = 0 }
        if ranges != .unlabelled {
            headers["Content-Range"] = "bytes \(first)-\(last)/\(body.count)"
        }
        return send(
            ranges == .status200 ? 200 : 206, headers,
            ranges == .mislabelled ? body[...] : body[first...last])
    }

    private func validators(of name: String) -> [String: String] {
        let now = "Wed, 02 Apr 2025 08:00:00 GMT"
        switch validator {
        case .strong, .changing: return ["ETag": "\"\(revisions[name, default: 0])\""]
        case .weak:
            return [
                "ETag": "W/\"0\"", "Last-Modified": "Tue, 01 Apr 2025 08:00:00 GMT", "Date": now,
            ]
        case .date: return ["Last-Modified": "Tue, 01 Apr 2025 08:00:00 GMT", "Date": now]
        case .recentDate: return ["Last-Modified": now, "Date": now]
        case .none: return [:]
        }
    }

    private func listedCount(_ count: Int) -> Int {
        head == .tooShort ? count - count / 20 : head == .tooLong ? count + 1000 : count
    }

    /// Pages have one key or none.
    private mutating func listing(_ request: Request) -> Response {
        let page = request.query["continuation-token"].flatMap { Int($0) } ?? 0
        var text = "<ListBucketResult><IsTruncated>\(page < 2 * names.count - 1)</IsTruncated>"
        text += "<NextContinuationToken>\(page + 1)</NextContinuationToken>"
        if page % 2 == 1 {
            let name = names[page / 2]
            let etag = validators(of: name)["ETag"].map { "<ETag>\($0)</ETag>" } ?? ""
            text += "<Contents><Key>\(request.query["prefix"] ?? "")\(name)</Key>"
            text += "<Size>\(listedCount(byteCount))</Size>\(etag)</Contents>"
        }
        return send(200, [:], Array((text + "</ListBucketResult>").utf8)[...])
    }

    private mutating func send(_ status: Int, _ given: [String: String], _ body: ArraySlice<UInt8>)
        -> Response
    {
        var (headers, sent) = (given, Array(body))
        switch framing {
        case .length: headers["Content-Length"] = "\(body.count)"
        case .close: headers["Connection"] = "close"
        case .chunked:
            headers["Transfer-Encoding"] = "chunked"
            if !body.isEmpty {
                sent = Array("\(String(body.count, radix: 16))\r\n".utf8) + sent + [13, 10]
            }
            sent += "0\r\n\r\n".utf8
        }
        guard cutCount > 0, !sent.isEmpty, Bool.random(using: &random) else {
            return Response(bytes: Self.head(status, headers) + sent, closes: framing == .close)
        }
        cutCount -= 1
        if framing == .close, headers["Content-Range"] == nil { hasUndetectableCut = true }
        let count = Int.random(in: 0..<sent.count, using: &random)
        return Response(bytes: Self.head(status, headers) + sent[..<count], closes: true)
    }

    private func empty(_ status: Int, _ headers: [String: String] = [:]) -> Response {
        Response(bytes: Self.head(status, headers.merging(["Content-Length": "0"]) { $1 }))
    }

    private static func head(_ status: Int, _ headers: [String: String]) -> [UInt8] {
        Array("HTTP/1.1 \(status) X\r\n\(headers.map { "\($0): \($1)\r\n" }.joined())\r\n".utf8)
    }

    // MARK: Bodies

    /// Every line names its variant and its position, so that no splice or shift equals a real body.
    private mutating func body(of name: String, variant: Int) -> [UInt8] {
        var content: [UInt8] = []
        while content.count < byteCount {
            let line = "\(variant) \(name) \(content.count)\n"
            content += String(repeating: line, count: 64).utf8
        }
        content.removeLast(content.count - byteCount)
        contents[name, default: []].insert(Data(content))
        let plain =
            kind == .tar
            ? Self.tar(name, content) : kind == .zip ? Self.zip(name, content) : content
        return isEncoded ? Self.gzip(plain) : plain
    }

    private static func tar(_ name: String, _ content: [UInt8]) -> [UInt8] {
        guard let path = try? ImportPath(components: [Array(name.utf8)]) else { return [] }
        let count = UInt64(content.count)
        return TarWriter.head(of: ArchiveMember(path: path, kind: .file(byteCount: count)))
            + content
            + TarWriter.padding(after: count) + TarWriter.end
    }

    private static func zip(_ name: String, _ content: [UInt8]) -> [UInt8] {
        let common = fields(
            (20, 2), (0, 8), (checksum(content), 4), (content.count, 4), (content.count, 4),
            (name.utf8.count, 2), (0, 2))
        let member = fields((0x0403_4B50, 4)) + common + Array(name.utf8) + content
        let directory =
            fields((0x0201_4B50, 4), (20, 2)) + common + fields((0, 14)) + Array(name.utf8)
        return member + directory
            + fields(
                (0x0605_4B50, 8), (1, 2), (1, 2), (directory.count, 4), (member.count, 4), (0, 2))
    }

    /// With stored blocks, so that every variant has the same length.
    private static func gzip(_ bytes: [UInt8]) -> [UInt8] {
        var encoded = fields((0x08_8B1F, 10))
        for start in stride(from: 0, to: bytes.count, by: 60_000) {
            let block = bytes[start...].prefix(60_000)
            encoded += fields((0, 1), (block.count, 2), (~block.count, 2)) + block
        }
        return encoded + fields((1, 3), (-1, 2), (checksum(bytes), 4), (bytes.count, 4))
    }

    private static func checksum(_ bytes: [UInt8]) -> Int {
        Int(crc32(0, bytes, UInt32(bytes.count)))
    }

    private static func fields(_ fields: (value: Int, count: Int)...) -> [UInt8] {
        fields.flatMap { value, count in
            (0..<count).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        }
    }
}
