import FileImport
import Importer
import IngestAPI
import Multiformats

/// How an edit or a commit is recorded.
public struct EditOptions: Sendable {
    /// The draft that an edit writes to instead of creating a version, or that a commit applies.
    public var draft: String?
    /// Describes the new version. An edit of a draft cannot have one.
    public var message: String?
    /// The call fails with `version-conflict` unless this version is the newest; 0 for none.
    public var ifVersion: Int?
    /// Only for `commit`: without a draft, return the newest version instead of failing.
    public var ifPending = false
    /// Only for `commit`: leave out the writes that are lost together with their paths.
    public var skipsLost = false
    /// Only for `commit`: replace the paths that have changed since the draft wrote them, instead of
    /// failing with `commit-conflict`.
    public var overwrites = false
    /// The profile of a dataset that has no recorded CID options. Others must have this one.
    public var profile: ImportProfile?
    /// Only for `put`: the redundancy of the new data. `nil` uses the dataset's policy.
    public var redundancy: UploadOptions.Redundancy?
    /// How long to retry without progress. `nil` means 10 minutes for `put` and one minute otherwise,
    /// but no retry if the service is unreachable at the start.
    public var retryDuration: Duration?

    public init(draft: String? = nil, message: String? = nil) {
        self.draft = draft
        self.message = message
    }

    func request(notify: @escaping NoticeHandler) -> EditRequest {
        var request = EditRequest(retryDuration: retryDuration, notify: notify)
        request.draft = draft
        request.skipsLost = skipsLost
        request.overwrites = overwrites
        request.profile = profile
        request.version.message = message ?? ""
        request.version.expectedVersion = ifVersion
        return request
    }

    /// The parameters of an upload, without its destination.
    func queryItems(overrides: ImportOptions.Overrides) -> [QueryItem] {
        var (own, parameters) = (UploadOptions(redundancy: redundancy), AddParameters())
        (own.message, own.ifVersion) = (message, ifVersion)
        parameters.overrides = overrides
        return own.queryItems + parameters.queryItems
            + ServiceClient.items(["profile": profile?.rawValue])
    }
}

/// The effect of an edit or a commit.
public struct EditResult: Sendable {
    public let dataset: String
    /// The newest version afterwards, and its root. Both are `nil` after an edit of a draft.
    public let version: Int?
    public let root: CID?
    /// False if the dataset already had this content.
    public let isChanged: Bool
    public let addedCount: Int
    public let replacedCount: Int
    public let removedCount: Int
    /// The changes that a commit with `skipsLost` has left out.
    public let skippedCount: Int
    /// What `put` uploaded and what it skipped; `nil` for other calls.
    public let source: ImportedTree?

    init(_ document: EditDocument, source: ImportedTree? = nil) throws {
        dataset = document.dataset
        version = document.version
        root = try document.root.map { try CID($0) }
        isChanged = document.changed
        addedCount = document.added
        replacedCount = document.replaced
        removedCount = document.removed
        skippedCount = document.skipped ?? 0
        self.source = source
    }
}

/// The uncommitted changes that share a name.
public struct DraftSummary: Sendable {
    public let name: String
    /// Both may count a path that was written several times more than once.
    public let changeCount: Int
    public let byteCount: UInt64
}
