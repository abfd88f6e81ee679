/// The result of an edit or a commit.
package struct EditDocument: Equatable, Sendable, Codable {
    package var dataset: String
    /// The draft that was written or committed.
    package var draft: String?
    /// The `draft-id` for later requests. Present for a write to a draft that has not ended since.
    package var draftIdentity: Int?
    /// The newest version afterwards. Absent for a write to a draft, and for a dry run that would
    /// create one.
    package var version: Int?
    /// Absent for a write to a draft.
    package var root: String?
    /// The CID of what an upload sent, which the client can verify.
    package var entry: String?
    /// False if the dataset already had this content.
    package var changed: Bool
    /// Numbers of entries.
    package var added = 0
    package var replaced = 0
    package var removed = 0
    package var isDryRun = false
    /// The changes that a commit has left out because their record is lost.
    package var skipped: Int?
    /// The result is stored, but less safely than usual.
    package var warning: String?
    /// Set if only S3 attributes have changed. The dataset's bucket shows them, but no version does.
    package var amended: Bool?

    private enum CodingKeys: String, CodingKey {
        case dataset, draft, version, root, entry, changed, added, replaced, removed, skipped,
            warning, amended
        case isDryRun = "dry_run"
        case draftIdentity = "draft_id"
    }

    package init(dataset: String, draft: String? = nil, changed: Bool) {
        self.dataset = dataset
        self.draft = draft
        self.changed = changed
    }

    func appendField(to output: inout [UInt8]) {
        output += ",\"edit\":{\"changed\":\(changed),\"dry_run\":\(isDryRun)".utf8
        output += ",\"added\":\(added),\"replaced\":\(replaced),\"removed\":\(removed)".utf8
        if let version { output += ",\"version\":\(version)".utf8 }
        if let draftIdentity { output += ",\"draft_id\":\(draftIdentity)".utf8 }
        let texts = [
            ("dataset", dataset), ("draft", draft), ("root", root), ("entry", entry),
            ("warning", warning),
        ]
        for case (let key, let text?) in texts {
            output += ",\"\(key)\":".utf8
            JSONText.appendString(text.utf8, to: &output)
        }
        output.append(UInt8(ascii: "}"))
    }
}

/// What an edit would find, as `GET /edits/target` reports it. The dataset need not exist.
package struct EditTargetDocument: Equatable, Sendable, Codable {
    package struct Entry: Equatable, Sendable, Codable {
        package var type: DirectoryPage.NodeType
        /// Absent for a directory that the draft changes.
        package var cid: String?

        package init(type: DirectoryPage.NodeType, cid: String?) {
            self.type = type
            self.cid = cid
        }
    }

    package var dataset: String
    /// As `DatasetPath` writes it.
    package var path: String
    package var exists: Bool
    /// Identifies an existing dataset across renames.
    package var id: Int?
    /// The newest version, if there is one.
    package var version: Int?
    package var root: String?
    /// Recorded, or inferred from the root. Absent for a new dataset.
    package var cidOptions: String?
    /// The options are inferred, so explicit ones take precedence.
    package var areOptionsInferred = false
    /// What is at the path, with the draft applied.
    package var entry: Entry?
    /// Whether a write may set `temporary`.
    package var allowsTemporaryDrafts = true

    private enum CodingKeys: String, CodingKey {
        case dataset, path, exists, id, version, root, entry
        case cidOptions = "cid_options"
        case areOptionsInferred = "cid_options_inferred"
        case allowsTemporaryDrafts = "temporary_drafts"
    }

    package init(_ location: DatasetLocation, exists: Bool) {
        dataset = location.name
        path = location.path.description
        self.exists = exists
    }
}

/// A line of `GET /drafts`, and the response of `DELETE /drafts`.
package struct DraftDocument: Equatable, Sendable, Codable {
    package var name: String
    package var dataset: String
    package var owner: String?
    package var ownerName: String?
    package var created: WallTime
    package var updated: WallTime
    /// Both count a path that was written several times more than once, until its writes are merged.
    package var changes = 0
    package var bytes: UInt64 = 0
    /// `healthy`, `degraded` or `unavailable`.
    package var health: String
    /// For `draft-id`. It stays the same until the draft is committed or discarded.
    package var id: Int?
    /// For `If-Match`, with its quotes. It changes with each write.
    package var etag: String?
    /// Whether a commit or a discard that names no draft takes this one.
    package var isDefault: Bool?
    /// Present for a temporary draft.
    package var isTemporary: Bool?
    /// Present if the draft is committed automatically, and that commit is not overdue.
    package var isCommitScheduled: Bool?

    private enum CodingKeys: String, CodingKey {
        case name, dataset, owner, created, updated, changes, bytes, health, id, etag
        case isDefault = "default"
        case isTemporary = "temporary"
        case isCommitScheduled = "commit_scheduled"
        case ownerName = "owner_name"
    }

    package init(
        name: String, dataset: String, created: WallTime, updated: WallTime, health: String
    ) {
        self.name = name
        self.dataset = dataset
        self.created = created
        self.updated = updated
        self.health = health
    }
}

/// The response of `GET /drafts/changes`: how a draft differs from the newest version.
package struct DraftChangesPage: Equatable, Sendable, Codable {
    package struct Change: Equatable, Sendable, Codable {
        package enum Kind: String, Sendable, Codable {
            case added, changed, removed
        }

        package var change: Kind
        /// Bytes that are not UTF-8 appear as U+FFFD.
        package var path: String
        /// Of the new entry, or of the removed one.
        package var type: DirectoryPage.NodeType
        /// Of the new file or symlink.
        package var cid: String?
        package var size: UInt64?
        /// Set if only its S3 attributes have changed.
        package var isAmendment: Bool?

        private enum CodingKeys: String, CodingKey {
            case change, path, type, cid, size
            case isAmendment = "attributes_only"
        }

        package init(_ change: Kind, path: String, type: DirectoryPage.NodeType) {
            self.change = change
            self.path = path
            self.type = type
        }
    }

    package var changes: [Change]
    /// The `after` parameter of the next page; absent on the last one.
    package var next: String?

    package init(changes: [Change] = [], next: String? = nil) {
        self.changes = changes
        self.next = next
    }
}
