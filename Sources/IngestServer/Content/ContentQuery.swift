import HTTPTypes
import Importer
import IngestAPI
import Multiformats

/// What form of content a request wants (trustless gateway specification).
struct ContentQuery: Sendable {
    enum Format: String, Sendable {
        case plain, raw, tar
        case archive = "car"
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
    /// Only the shards of the pinned root are read; an addition for verifying that root.
    private(set) var isStrict = false
    /// The cluster DAG of the only layout that a strict read uses.
    private(set) var layout: CID?
    /// If not empty, the client accepts only these IPLD types. Blocks are never converted.
    private(set) var requiredTypes: [String] = []
    /// The query that selects the same response without an `Accept` header, if the request's does not.
    private(set) var equivalentQuery: String?
    private(set) var listing: ListingFormat
    /// The levels of directories that a JSON listing includes; an addition to the specification.
    private(set) var listingDepth = 1
    /// Selects among datasets with the same name.
    private(set) var owner: String?
    private var entityBytes: EntityBytes?
    private var scopeName = "all"

    /// - Parameter listing: Applies unless `accept` names a listing format.
    init(_ items: [QueryItem], accept: String?, listing: ListingFormat) throws {
        self.listing = listing
        // What the query says goes before what the header does.
        let isNamed = items.contains { $0.name == "format" }
        if let accept { try readAccept(accept, mustMatch: !isNamed) }
        for item in items { try read(item) }
        var implied: [QueryItem] = []
        if !isNamed, format != .plain {
            implied.append(QueryItem(name: "format", value: format.rawValue))
        }
        if format == .archive, listsDuplicates, !items.contains(where: { $0.name == "car-dups" }) {
            implied.append(QueryItem(name: "car-dups", value: "y"))
        }
        if !implied.isEmpty { equivalentQuery = QueryString.encode(items + implied) }
        if entityBytes != nil || scopeName == "entity" {
            scope = .entity(entityBytes)
        } else {
            scope = scopeName == "block" ? .block : .all
        }
    }

    /// Selects the client's most preferred format among those that it names explicitly.
    private mutating func readAccept(_ accept: String, mustMatch: Bool) throws {
        var refusal: (any Error)?
        let types = AcceptedType.ranked(accept)
        listing = ListingFormat(accepting: types) ?? listing
        for type in types {
            switch type.name {
            case "application/vnd.ipld.raw":
                format = .raw
                return
            case "application/x-tar":
                format = .tar
                return
            case "application/vnd.ipld.car":
                do {
                    for parameter in type.parameters { try readArchiveParameter(parameter) }
                    format = .archive
                    return
                } catch {
                    refusal = error
                    listsDuplicates = false
                }
            default: continue
            }
        }
        guard mustMatch else { return }
        if let refusal { throw refusal }
        let names = types.map(\.name)
        if names.allSatisfy({
            $0.hasPrefix("application/vnd.ipld.") || $0.hasPrefix("application/vnd.ipfs.")
        }) {
            requiredTypes = names
        }
    }

    private mutating func readArchiveParameter(_ parameter: String) throws {
        switch parameter {
        case "dups=y": listsDuplicates = true
        case "dups=n": listsDuplicates = false
        case "version=1", "order=dfs", "order=unk": break
        case let other where other.hasPrefix("dups="):
            throw Problem(
                .badParameter, "invalid CAR parameter '\(other.prefix(40))'; use dups=y or dups=n")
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
            case "dag-cbor", "dag-json":
                (format, requiredTypes) = (.plain, ["application/vnd.ipld." + value])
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
        case "list-depth": listingDepth = try item.number(in: 1...Int.max)
        case "owner": owner = item.value
        case "root": root = try CID(value)
        case "strict": isStrict = value == "true"
        case "layout": layout = try CID(value)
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
        case .plain: requiredTypes.isEmpty ? "\"\(cid)\"" : "\"\(cid).ipld\""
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
