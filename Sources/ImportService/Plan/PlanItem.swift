import DatasetEditing
import EditService
import Importer
import IngestAPI
import Multiformats
import S3Protocol

/// One step of an import's plan, which is a row of its table (RFC 0038).
struct PlanItem: Hashable, Sendable {
    enum Action: String, Sendable {
        /// A unit fetches the object, and the commit takes it from the draft.
        case fetch
        /// The commit takes it from the draft, which has it already or gets it from a join.
        case take
        /// A unit fetches `range`.
        case part
        /// A unit makes a file of the object's parts.
        case join
        case directory
        /// A directory takes the place of a file.
        case replaceWithDirectory
        case remove, removeIfEmpty
    }

    var action: Action
    /// In the dataset.
    var path: EditPath
    var object = SourceObject(name: [])
    /// Identifies the object's content and attributes, and the options that it is stored with.
    /// `nil` if the source cannot show whether the object has changed.
    var stamp: String?
    /// The stamp that release 0.4.0 gave the object, if that is another one.
    var formerStamp: String?
    /// For a join, the first part.
    var range = 0..<0

    func hash(into hasher: inout Hasher) { hasher.combine(path) }

    /// The parts of a join. The last one has the remainder, so none is a single chunk.
    var parts: [PlanItem] {
        let total = object.byteCount ?? 0
        let count = total / range.count
        return (0..<count).map { number in
            var part = self
            part.action = .part
            part.range =
                number * range.count..<(number == count - 1 ? total : (number + 1) * range.count)
            return part
        }
    }

    /// Where the draft has its result.
    func draftPath() throws -> EditPath {
        guard action == .part else { return path }
        return try path.appending(Self.key(range.lowerBound) + Self.key(range.upperBound))
    }

    /// A name that sorts like its number.
    static func key(_ number: Int) -> [UInt8] {
        let digits = String(number, radix: 16).utf8
        return Array(repeating: UInt8(ascii: "0"), count: 16 - digits.count) + digits
    }

    static func digest(_ fields: [String]) -> String {
        let hash = Digest.Function.sha256.hash(fields.joined(separator: "\0").utf8)
        return Hexadecimal.text(hash.prefix(16))
    }
}

extension PlanItem {
    /// The columns of a plan's row, which are unrelated to `AttributeKey`. No key or value contains NUL.
    var fields: [String: String] {
        var fields = [
            "a": action.rawValue, "p": Self.text(path.joined), "n": Self.text(object.name),
        ]
        if object.kind != .file { fields["k"] = "\(object.kind.rawValue)" }
        if object.acceptsRanges { fields["g"] = "" }
        if !range.isEmpty { fields["r"] = "\(range.lowerBound) \(range.upperBound)" }
        fields["u"] = object.url
        fields["h"] = object.sha256
        fields["b"] = object.byteCount?.description
        fields["v"] = object.version.map { Self.text($0.utf8) }
        fields["m"] = object.metadata.mode?.description
        fields["t"] = object.metadata.mtime.map { "\($0.seconds) \($0.nanoseconds)" }
        (fields["s"], fields["o"]) = (stamp, formerStamp)
        return fields
    }

    init(fields: [String: String]) throws {
        func bytes(_ key: String) -> [UInt8]? {
            fields[key].flatMap { PercentCoding.decode($0.utf8, plusIsSpace: false) }
        }
        func pair(_ key: String) -> (Int, Int)? {
            let numbers = fields[key]?.split(separator: " ").compactMap { Int($0) } ?? []
            return numbers.count == 2 ? (numbers[0], numbers[1]) : nil
        }
        guard let action = fields["a"].flatMap(Action.init), let path = bytes("p"),
            let name = bytes("n")
        else { throw ImportFailure(.internalError, "the plan of the import is corrupt") }
        self.init(action: action, path: try EditPath(parsing: path), stamp: fields["s"])
        (object.name, formerStamp) = (name, fields["o"])
        object.hasGzipName = [".gz", ".tgz", ".bgz"].contains(
            where: path.lossyText.lowercased().hasSuffix)
        object.kind = fields["k"].flatMap { UInt8($0) }.flatMap(EntryKind.init) ?? .file
        (object.url, object.sha256) = (fields["u"], fields["h"])
        object.byteCount = fields["b"].flatMap { Int($0) }
        (object.version, object.acceptsRanges) = (bytes("v")?.lossyText, fields["g"] != nil)
        object.metadata = EntryMetadata(
            mode: fields["m"].flatMap { UInt32($0) },
            mtime: pair("t").map {
                UnixFSTime(seconds: Int64($0), nanoseconds: UInt32(clamping: $1))
            }
        )
        if let (start, end) = pair("r"), start < end { range = start..<end }
    }

    func row(unit: Int, number: Int) throws -> PathChange {
        PathChange(
            try EditPath(components: [Self.key(unit), Self.key(number)]), .put(.placeholder),
            attributes: fields)
    }

    private static func text(_ bytes: some Sequence<UInt8>) -> String {
        URIText.encode(bytes, keepingSlashes: true)
    }
}
