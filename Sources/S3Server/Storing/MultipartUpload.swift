import DatasetEditing
import EditService
import Importer
import IngestAPI
import Multiformats
import Pinset
import S3Protocol

/// An open multipart upload: an internal draft with a description and one file for each part.
struct MultipartUpload: Sendable {
    struct Part: Sendable {
        let number: Int
        let file: TreeEntry
        let attributes: ObjectAttributes
        let cidOptions: String?
        let modified: WallTime

        init?(_ entry: ViewEntry) {
            guard let number = Int(entry.path.description), let file = entry.entry,
                let change = entry.change
            else { return nil }
            self.number = number
            self.file = file
            attributes = ObjectAttributes(stored: change.attributes)
            cidOptions = change.attributes["cid-options"]
            modified = WallTime(milliseconds: UInt64(clamping: change.time))
        }
    }

    /// Open uploads of one bucket. Each is a row of the replicated state.
    static let limit = 10_000
    private static let draftPrefix = DraftAddress.multipartPrefix
    private static let descriptionName = "upload"

    /// Hexadecimal. IDs sort by the time at which their uploads began.
    let id: String
    let key: [UInt8]
    /// The draft that gets the object.
    let target: String
    let attributes: ObjectAttributes
    let checksum: MultipartChecksum?
    let initiated: WallTime

    var draft: String { Self.draft(ofUpload: id) }

    init(
        key: [UInt8], target: String, attributes: ObjectAttributes, checksum: MultipartChecksum?,
        now: LogTime
    ) {
        let words = [now.millisecondsSinceEpoch, .random(in: 0 ... .max), .random(in: 0 ... .max)]
        id = Hexadecimal.text(words.map(\.bigEndian).withUnsafeBytes { Array($0.dropFirst(2)) })
        (self.key, self.target) = (key, target)
        self.attributes = attributes
        self.checksum = checksum
        initiated = WallTime(milliseconds: now.millisecondsSinceEpoch)
    }

    /// - Returns: `nil` if the draft does not exist.
    init?(id: String, in view: DraftView) async throws {
        guard
            let change = try await view.entry(at: EditPath(parsing: Self.descriptionName))?.change,
            let key = change.attributes["key"].flatMap(Hexadecimal.bytes)
        else { return nil }
        self.id = id
        (self.key, target) = (key, change.attributes["draft"] ?? DraftID.objects)
        attributes = ObjectAttributes(stored: change.attributes)
        initiated = WallTime(milliseconds: UInt64(clamping: change.time))
        let algorithm = change.attributes["algorithm"].flatMap(ChecksumAlgorithm.init(rawValue:))
        let type = change.attributes["type"].flatMap(ChecksumType.init(rawValue:))
        checksum = algorithm.map { MultipartChecksum(algorithm: $0, type: type ?? .composite) }
    }

    static func draft(ofUpload id: String) -> String { draftPrefix + id }

    static func id(ofDraft name: String) -> String? {
        name.hasPrefix(draftPrefix) ? String(name.dropFirst(draftPrefix.count)) : nil
    }

    static func count(among drafts: DraftNames) -> Int { drafts.count(withPrefix: draftPrefix) }

    static func ids(among drafts: DraftNames) -> [String] {
        drafts.all(withPrefix: draftPrefix).compactMap(id(ofDraft:))
    }

    /// Reads the upload with this ID. `body` may be repeated.
    static func read<Value>(
        _ id: String, of dataset: Dataset, in store: BucketStore,
        _ body: (MultipartUpload, DraftSnapshot) async throws -> Value
    ) async throws -> Value {
        try await store.read(draft: draft(ofUpload: id), of: dataset) { snapshot in
            guard let upload = try await MultipartUpload(id: id, in: snapshot.view)
            else { throw missing }
            return try await body(upload, snapshot)
        }
    }

    /// An upload whose description is lost exists for any key, so that it can be aborted.
    static func checkExists(
        _ id: String, key: [UInt8], of bucket: DraftBucket, in store: BucketStore
    )
        async throws
    {
        try await store.read(draft: draft(ofUpload: id), of: bucket.dataset) { snapshot in
            guard snapshot.draft != nil else { throw missing }
            try await MultipartUpload(id: id, in: snapshot.view)?.check(key: key, in: bucket)
        }
    }

    func check(key: [UInt8], in bucket: DraftBucket) throws {
        guard self.key == key, target == bucket.draft else { throw Self.missing }
    }

    /// The first change of the draft.
    func description() throws -> PathChange {
        var stored = attributes.stored
        stored["key"] = Hexadecimal.text(key)
        stored["draft"] = target == DraftID.objects ? nil : target
        stored["algorithm"] = checksum?.algorithm.rawValue
        stored["type"] = checksum?.type.rawValue
        return PathChange(
            try EditPath(parsing: Self.descriptionName), .put(.placeholder),
            time: initiated.seconds * 1000,
            attributes: stored)
    }

    func change(
        settingPart number: Int, to file: TreeEntry, _ summary: BodySummary, cidOptions: String?,
        time: Int64
    ) throws -> PathChange {
        var attributes = ObjectAttributes()
        (attributes.etag, attributes.checksum) = (summary.etag, summary.checksum)
        var stored = attributes.stored
        stored["cid-options"] = cidOptions
        return PathChange(try Self.path(ofPart: number), .put(file), time: time, attributes: stored)
    }

    /// Adds or replaces parts, unless the upload has ended meanwhile.
    func changes(adding parts: [PathChange]) -> DraftRequest.Changes {
        .planned { view in
            guard try await MultipartUpload(id: id, in: view) != nil else { throw Self.missing }
            return parts
        }
    }

    /// The parts above a number, ascending. Those that are lost must be sent again.
    static func parts(in snapshot: DraftSnapshot, after number: Int = 0, limit: Int) async throws
        -> [Part]
    {
        var (intact, last) = ([Part](), number)
        while intact.count < limit {
            let wanted = limit - intact.count
            let page = try await parts(in: snapshot.view, after: last, limit: wanted)
            for part in page where try await !snapshot.lostParts.affect(part.file.cid) {
                intact.append(part)
            }
            guard page.count == wanted, let next = page.last?.number else { break }
            last = next
        }
        return intact
    }

    private static func parts(in view: DraftView, after number: Int, limit: Int) async throws
        -> [Part]
    {
        let after = try path(ofPart: min(number, S3Limits.partNumbers.upperBound)).joined
        return try await view.list(prefix: [], delimiter: [], after: after, limit: limit).items
            .compactMap { if case .object(let entry) = $0 { Part(entry) } else { nil } }
    }

    private static let missing = S3Error(
        .noSuchUpload, "the multipart upload does not exist; it may be complete, aborted or expired"
    )

    /// Five digits, so that names sort as numbers do, and before the description.
    private static func path(ofPart number: Int) throws -> EditPath {
        try EditPath(parsing: String("\(100_000 + number)".dropFirst()))
    }
}
