import DatasetEditing
import Importer
import Multiformats
import Pinset
import ShardReading

/// Where cluster version 3 keeps the attributes of all versions of a dataset (RFC 0026).
///
/// The table is an internal draft. The rows about a file are below its path, under names that
/// begin with a control character. From version 4 on it is only read, until it has been migrated.
package struct AttributeTable: AttributeSource {
    package static let draft = ".table-s3"

    /// The table of a version that has no attributes of its own.
    struct Basis: Sendable {
        /// Versions are compared with the table's progress up to this many.
        private static let comparedVersionLimit = 64

        let claim: Claim
        let draft: Draft
        /// Newest first; empty unless `claim` is the newest.
        let history: [Claim]

        init?(of claim: Claim, in state: PinsetState) {
            guard let version = claim.version, version.attributes == nil,
                let draft = state.draft(
                    DraftID(dataset: version.dataset, name: AttributeTable.draft))
            else { return nil }
            let newest = state.versions(of: version.dataset, limit: Self.comparedVersionLimit)
            self.claim = claim
            self.draft = draft
            history = newest.first?.id == claim.id ? newest : []
        }
    }

    private enum Row {
        /// The attributes and the time of a write to the draft.
        case attributes(CID)
        /// When a version that did not come from the draft last changed the file.
        case change
        /// A root that a commit of the draft has produced, with the number of its base.
        case commit(CID)
        /// Up to which version changes are recorded, and the time of the files without a row.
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
    }

    private let runs: [CID]
    private let reader: TreeReader
    private let date: Int64
    private let latestTime: Int64
    /// The time of the files that have no row.
    private(set) var since: Int64
    private var usesChanges = false

    /// Only release 0.3.0 records changes. After a version that it has not seen, and that is no
    /// commit of the draft, all files without attributes count as changed.
    init(_ basis: Basis, latestTime: Int64, in store: AttributeStore) async throws {
        let id = basis.draft.id
        let content = try await store.blocks.open(.emptyInline) { state in
            (state.draft(id)?.writes ?? []).flatMap { state.indexedLayers(of: $0.id) }
        }
        runs = basis.draft.writes.map(\.run)
        reader = TreeReader(AttributeStore.Blocks(content: content), cache: store.cache)
        date = basis.claim.createdAt.milliseconds
        since = date
        self.latestTime = latestTime
        let numbers = basis.history.compactMap(\.version?.number)
        guard let newest = numbers.first, let progress = try await row(.progress, below: .root),
            var base = progress.attributes["version"].flatMap({ Int($0) }), base <= newest
        else { return }
        usesChanges = progress.attributes["changes"] == "true"
        for (claim, number) in zip(basis.history, numbers).reversed() where number > base {
            let commit = try await row(.commit(claim.root), below: .root)
            guard commit?.attributes["base"] == "\(base)" else { return }
            base = number
        }
        if progress.time <= latestTime { since = progress.time }
    }

    package var hasAttributes: Bool { true }

    package func record(at path: EditPath, file: CID?) async throws -> PathRecord {
        var (write, changed) = (PathChange?.none, Int64?.none)
        if let file {
            write = try await row(.attributes(file), below: path)
            if usesChanges {
                changed = try await row(.change, below: path).map { max($0.time, since) }
            }
        } else if let row = try await change(at: path), !row.attributes.isEmpty {
            write = row
        }
        let time = [changed, write?.time].compactMap(\.self).max() ?? since
        return PathRecord(
            time: time > latestTime ? date : time, attributes: write?.attributes ?? [:])
    }

    /// The rows of an attribute tree for the entries of a version at and below a path.
    func rows(below path: EditPath, of root: CID, in content: TreeReader) -> any ChangeSource {
        MappedChanges(DescribedPaths(rows: reader.changes(below: path, inRuns: runs))) {
            described in
            let entry: TreeEntry?
            do {
                entry = try await content.entry(at: described.path, in: root)
            } catch  where content.isLoss(error) {
                return nil
            }
            guard let entry else { return nil }
            let isFile = entry.kind != .directory
            let found = try await record(at: described.path, file: isFile ? entry.cid : nil)
            guard !found.attributes.isEmpty || isFile && found.time != since else { return nil }
            return PathChange(
                described.path, isFile ? .put(entry) : .directory(nil), time: found.time,
                attributes: found.attributes)
        }
    }

    /// Whether a path can have rows: it is no longer than a key, and has no name like a row's.
    package static func isKey(_ path: EditPath) -> Bool {
        let key = path.joined
        return key.count <= 1024
            && !(key.contains(1) && path.components.contains { $0.first == 1 })
    }

    private func row(_ row: Row, below path: EditPath) async throws -> PathChange? {
        Self.isKey(path) ? try await change(at: row.path(below: path)) : nil
    }

    private func change(at path: EditPath) async throws -> PathChange? {
        for run in runs.reversed() {
            if let change = try await reader.change(at: path, inRun: run) { return change }
        }
        return nil
    }

    /// One change for each path that has rows.
    private struct DescribedPaths: ChangeSource {
        var rows: any ChangeSource
        var last = EditPath.root

        mutating func next() async throws -> PathChange? {
            while let row = try await rows.next() {
                let path = row.path.name.first == 1 ? row.path.parent ?? .root : row.path
                guard last < path else { continue }
                last = path
                return PathChange(path, .remove)
            }
            return nil
        }
    }
}
