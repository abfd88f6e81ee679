import HTTPTypes
import Importer
import IngestAPI
import Multiformats

/// What form of content a request wants (trustless gateway specification).
struct ContentQuery: Sendable {
    enum Format: Sendable {
        case plain, raw, archive, tar
    }

    private(set) var format = Format.plain
    private(set) var scope = DAGWalk.Scope.all
    private(set) var listsDuplicates = false
    /// Name for saving, without characters that could end the header's quotes.
    private(set) var fileName: String?
    /// The same where it is not ASCII, as RFC 8187 has it.
    private(set) var encodedFileName: String?
    /// A browser is to save what it gets.
    private(set) var isDownload = false
    /// The peer whose copies are to be read; an addition to the specification, for checking them.
    private(set) var source: PeerID?
    /// A pinned root whose index lists the content; an addition that saves a search.
    private(set) var root: CID?
    private var entityBytes: EntityBytes?
    private var scopeName = "all"

    init(_ items: [QueryItem], accept: String?) throws {
        // What the query says goes before what the header does.
        let isNamed = items.contains { $0.name == "format" }
        if let accept { try readAccept(accept, mustMatch: !isNamed) }
        for item in items { try read(item) }
        if entityBytes != nil || scopeName == "entity" {
            scope = .entity(entityBytes)
        } else {
            scope = scopeName == "block" ? .block : .all
        }
    }

    /// Takes the first form that is served here.
    private mutating func readAccept(_ accept: String, mustMatch: Bool) throws {
        var refusal: (any Error)?
        for option in accept.split(separator: ",") {
            let parts = option.split(separator: ";").map { $0.filter { $0 != " " }.lowercased() }
            if parts.contains(where: { $0.hasPrefix("q=") && Double($0.dropFirst(2)) == 0 }) {
                continue
            }
            switch parts.first {
            case "application/vnd.ipld.raw":
                format = .raw
                return
            case "application/x-tar":
                format = .tar
                return
            case "application/vnd.ipld.car":
                do {
                    for parameter in parts.dropFirst() { try readArchiveParameter(parameter) }
                    format = .archive
                    return
                } catch {
                    refusal = error
                }
            default: continue
            }
        }
        if mustMatch, let refusal { throw refusal }
    }

    private mutating func readArchiveParameter(_ parameter: String) throws {
        switch parameter {
        case "dups=y": listsDuplicates = true
        case "dups=n": listsDuplicates = false
        case "version=1", "order=dfs", "order=unk": break
        case let other where other.hasPrefix("version=") || other.hasPrefix("order="):
            throw Problem(
                .notAcceptable,
                "unsupported CAR parameter '\(other.prefix(40))'; use version=1 and order=dfs")
        default: break
        }
    }

    private mutating func read(_ item: QueryItem) throws {
        let value = item.value ?? ""
        switch item.name {
        case "format":
            switch value {
            case "raw": format = .raw
            case "car": format = .archive
            case "tar": format = .tar
            default:
                throw Problem(
                    .badParameter,
                    "unknown format '\(value.prefix(40))'; use raw, car or tar")
            }
        case "dag-scope":
            guard ["block", "entity", "all"].contains(value) else {
                throw Problem(
                    .badParameter,
                    "unknown dag-scope '\(value.prefix(40))'; use block, entity or all"
                )
            }
            scopeName = value
        case "entity-bytes": entityBytes = try EntityBytes(parsing: value)
        case "car-dups": try readArchiveParameter("dups=\(value)")
        case "car-order": try readArchiveParameter("order=\(value)")
        case "car-version": try readArchiveParameter("version=\(value)")
        case "filename":
            let safe = value.unicodeScalars.filter {
                $0.value >= 0x20 && $0.value != 0x7F && $0 != "\"" && $0 != "\\"
            }.prefix(200)
            fileName = String(String.UnicodeScalarView(safe.map { $0.isASCII ? $0 : "_" }))
            if safe.contains(where: { !$0.isASCII }) {
                encodedFileName = Self.encoded(String(String.UnicodeScalarView(safe)))
            }
        case "download": isDownload = value == "true"
        case "root": root = try CID(value)
        case "from": source = try PeerID(value)
        default: break  // gateways ignore what they do not know
        }
    }

    private static func encoded(_ text: String) -> String {
        text.utf8.map { byte in
            let character = Character(Unicode.Scalar(byte))
            let isPlain = character.isASCII && (character.isLetter || character.isNumber)
            return isPlain || "-._~".contains(character)
                ? String(character) : "%" + Hexadecimal.text([byte]).uppercased()
        }.joined()
    }

    /// Equal for equal answers.
    func etag(of cid: CID) -> String {
        switch format {
        case .raw: "\"\(cid).raw\""
        case .tar: "W/\"\(cid).x-tar\""
        case .plain: "\"\(cid)\""
        case .archive:
            "W/\"\(cid).car.\(scopeName)-\(entityBytes.map { "\($0.from):\($0.to ?? -1)" } ?? "")"
                + "-\(listsDuplicates ? "y" : "n")\""
        }
    }
}

/// The bytes that a `Range` field selects; anything but one satisfiable range means all of them.
struct RangeSelection {
    let range: Range<Int>
    let byteCount: Int
    let isPartial: Bool

    /// - Throws: A 416 for a range that begins behind the end.
    init(_ field: String?, byteCount: Int) throws {
        self.byteCount = byteCount
        switch ByteRange(field, byteCount: byteCount) {
        case .all: (range, isPartial) = (0..<byteCount, false)
        case .part(let part): (range, isPartial) = (part, true)
        case .unsatisfiable:
            throw Problem(
                .rangeNotSatisfiable,
                "range '\(field?.prefix(60) ?? "")' is not satisfiable; the content has \(byteCount) bytes",
                rangeByteCount: byteCount)
        }
    }

    var status: HTTPResponse.Status { isPartial ? .partialContent : .ok }

    func headers(type: String) -> HTTPFields {
        var headers: HTTPFields = [.contentType: type, .acceptRanges: "bytes"]
        if isPartial {
            headers[.contentRange] =
                "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(byteCount)"
        }
        return headers
    }
}
