import DatasetEditing
import Importer
import Multiformats
import Pinset

/// What S3 knows about the committed objects of a dataset (RFC 0026).
///
/// The table is an internal draft. The rows about a file are below its path, under names that
/// begin with a control character so that they do not meet those of other files.
package struct AttributeTable: Sendable {
    /// The draft that S3 writes to.
    package static let objectDraft = "s3"
    package static let draft = ".table-s3"

    /// Up to which version the times of changes are recorded.
    package struct Progress: Equatable, Sendable {
        package var version: Int
        /// The time of the files that have no row.
        package let since: Int64
        /// Whether any time of a change is recorded. If not, listings save a lookup for each key.
        package var hasChanges = false

        package init(version: Int, since: Int64) {
            self.version = version
            self.since = since
        }

        package var row: PathChange {
            get throws {
                try Row.progress.change(
                    at: .root, time: since,
                    attributes: ["version": "\(version)", "changes": "\(hasChanges)"])
            }
        }
    }

    fileprivate enum Row {
        /// The attributes and the time of a write to the draft.
        case attributes(CID)
        /// When a version that did not come from the draft last changed the file.
        case change
        /// A root that a commit of the draft has produced, with the number of its base.
        case commit(CID)
        case progress

        func path(below path: EditPath) throws -> EditPath {
            let name =
                switch self {
                case .attributes(let cid): "\u{1}a\(cid)"
                case .change: "\u{1}c"
                case .commit(let root): "\u{1}r\(root)"
                case .progress: "\u{1}p"
                }
            return try path.appending(Array(name.utf8))
        }

        func change(at path: EditPath, time: Int64, attributes: [String: String] = [:]) throws
            -> PathChange
        {
            PathChange(
                try self.path(below: path), .put(.placeholder), time: time, attributes: attributes)
        }
    }

    private let view: DraftView

    /// - Parameter view: Of `AttributeTable.draft`.
    package init(_ view: DraftView) { self.view = view }

    /// The last committed write of this content to this path.
    package func write(of cid: CID, at path: EditPath) async throws -> PathChange? {
        try await row(.attributes(cid), below: path)
    }

    /// The last committed write of a directory. Its attributes are empty after a removal.
    package func write(ofDirectory path: EditPath) async throws -> PathChange? {
        try await change(at: path)
    }

    package func timeOfChange(at path: EditPath) async throws -> Int64? {
        try await row(.change, below: path)?.time
    }

    /// Whether the rows of writes explain all that a version has changed since `base`.
    package func describes(_ root: CID, after base: Int) async throws -> Bool {
        try await row(.commit(root), below: .root)?.attributes["base"] == "\(base)"
    }

    package func progress() async throws -> Progress? {
        guard let row = try await row(.progress, below: .root),
            let version = row.attributes["version"].flatMap({ Int($0) })
        else { return nil }
        var progress = Progress(version: version, since: row.time)
        progress.hasChanges = row.attributes["changes"] == "true"
        return progress
    }

    /// - Returns: `nil` for a path that cannot be a key.
    package static func row(forChangeAt path: EditPath, time: Int64) throws -> PathChange? {
        isKey(path) ? try Row.change.change(at: path, time: time) : nil
    }

    /// Where the table of a destination's dataset is written. Quotas count the table, but never
    /// prevent a commit because of it.
    package static func destination(beside destination: EditDestination) -> EditDestination {
        var table = destination.inInternalDraft(draft)
        table.quotaByteCount = nil
        return table
    }

    /// The rows for the changes that a commit turns into `root`.
    static func rows(committing changes: any ChangeSource, as root: CID, after base: Int) throws
        -> any ChangeSource
    {
        let commit = try Row.commit(root).change(
            at: .root, time: 0, attributes: ["base": "\(base)"])
        return ChangeMerge([CommittedRows(changes: changes), ChangeBatch([commit]).source])
    }

    /// Whether a path can have rows: it is no longer than a key, and has no name like a row's.
    package static func isKey(_ path: EditPath) -> Bool {
        let key = path.joined
        return key.count <= 1024
            && !(key.contains(1) && path.components.contains { $0.first == 1 })
    }

    private func row(_ row: Row, below path: EditPath) async throws -> PathChange? {
        guard !view.runs.isEmpty, Self.isKey(path) else { return nil }
        return try await change(at: row.path(below: path))
    }

    private func change(at path: EditPath) async throws -> PathChange? {
        for run in view.runs.reversed() {
            if let change = try await view.reader.change(at: path, inRun: run) { return change }
        }
        return nil
    }
}

private struct CommittedRows: ChangeSource {
    var changes: any ChangeSource
    /// The file whose row was returned last.
    var file: EditPath?

    mutating func next() async throws -> PathChange? {
        while let change = try await changes.next() {
            // After a race, changes can lie below a file. Their rows would be out of order.
            guard AttributeTable.isKey(change.path), !change.path.isRoot,
                file?.contains(change.path) != true
            else { continue }
            switch change.action {
            case .put(let entry):
                file = change.path
                return try AttributeTable.Row.attributes(entry.cid).change(
                    at: change.path, time: change.time, attributes: change.attributes)
            case .directory where !change.attributes.isEmpty, .removeIfEmpty:
                return PathChange(
                    change.path, .directory(nil), time: change.time, attributes: change.attributes)
            case .directory, .remove, .prune: continue
            }
        }
        return nil
    }
}

extension TreeEntry {
    /// An empty file that needs no block, for a change that only carries attributes.
    package static let placeholder = TreeEntry(
        kind: .file, cid: .emptyInline, cumulativeByteCount: 0)
}

extension EditDestination {
    /// The same dataset, caller and policy, for plain writes to one of its internal drafts.
    package func inInternalDraft(_ name: String) -> EditDestination {
        var copy = self
        (copy.options.base, copy.options.sources) = (nil, [])
        (copy.options.expireAt, copy.options.lifetime) = (nil, nil)
        copy.options.request?.draft = name
        copy.options.request?.commitsDraft = false
        copy.options.request?.expectedVersion = nil
        copy.options.request?.message = ""
        copy.options.request?.deferred = nil
        return copy
    }
}

extension DraftWriter {
    /// Saves the attributes of the writes that a commit is about to remove from their draft.
    func recordAttributes(
        ofRuns runs: [CID], in tree: TreeReader, committedAs root: CID, after base: Int,
        to destination: EditDestination
    ) async throws {
        guard destination.draft == AttributeTable.objectDraft, !runs.isEmpty else { return }
        let rows = DraftRequest.Changes.stream {
            try AttributeTable.rows(committing: tree.changes(inRuns: runs), as: root, after: base)
        }
        try await write(DraftRequest(rows), to: AttributeTable.destination(beside: destination))
    }
}
