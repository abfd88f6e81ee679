import Multiformats

/// The attributes and change times of one version (RFC 0033): recent changes over a stored tree.
package struct AttributeTree: AttributeSource {
    /// Where the rows of a new version go.
    package enum Update: Sendable {
        /// The stored tree stays as it is.
        case recent(RecentChanges)
        /// The changes to the stored tree, which include the previous recent ones.
        case stored(any ChangeSource)
    }

    /// The version's date, in milliseconds since 1970.
    package let date: Int64
    /// A later time came from a fast clock, and counts as `date`.
    package let latestTime: Int64
    package let reader: TreeReader
    /// The time of the paths that no row covers.
    package var since = PathChange.versionDate
    package var recent = RecentChanges()
    package var root: CID?
    /// False if the stored rows have only times.
    package var hasAttributes = false

    package init(date: Int64, latestTime: Int64, reader: TreeReader) {
        self.date = date
        self.latestTime = latestTime
        self.reader = reader
    }

    package func record(at path: EditPath, file: CID?) async throws -> PathRecord {
        if let time = recent.time(at: path) { return PathRecord(time: resolved(time)) }
        guard let root else { return PathRecord(time: resolved(since)) }
        if let row = try await reader.change(at: path, inRun: root) {
            if let time = row.subtreeTime, file != nil || row.attributes.isEmpty {
                return PathRecord(time: resolved(time))
            }
            // Attributes never describe other content than they were written for.
            guard row.file?.cid == file else { return PathRecord(time: date) }
            return PathRecord(time: resolved(row.time), attributes: row.attributes)
        }
        for ancestor in path.ancestors.dropFirst().reversed() {
            if let time = try await reader.change(at: ancestor, inRun: root)?.subtreeTime {
                return PathRecord(time: resolved(time))
            }
        }
        return PathRecord(time: resolved(since))
    }

    /// The stored row of exactly this path, if it has attributes.
    package func attributedRow(at path: EditPath) async throws -> PathChange? {
        guard hasAttributes, let root, recent.time(at: path) == nil,
            let row = try await reader.change(at: path, inRun: root), !row.attributes.isEmpty
        else { return nil }
        return row
    }

    /// The paths that have a recent time.
    package var recentPaths: [EditPath] { recent.rows.map(\.path) }

    /// The time that a stored one stands for.
    package func resolved(_ time: Int64) -> Int64 {
        time <= PathChange.versionDate || time > latestTime ? date : time
    }

    /// The rows that give a copy of a subtree its attributes.
    package func rows(copying from: EditPath, to: EditPath, at time: Int64) -> any ChangeSource {
        guard hasAttributes, let root else { return ChangeBatch().source }
        return MappedChanges(reader.changes(below: from, inRuns: [root])) { row in
            // A path that exceeds the limits is in no version.
            row.path.moved(from: from, to: to).flatMap { row.copiedRow(to: $0, at: time) }
        }
    }

    /// Applies the rows of a new version.
    ///
    /// A change stays recent only if it is a time, and hides no stored attributes and no removed
    /// name. Deleting the older versions thus erases these.
    ///
    /// - Parameter time: What `versionDate` becomes in the stored tree.
    package func update(with changes: any ChangeSource, at time: Int64, recentByteLimit: Int)
        async throws -> Update
    {
        let older = recent.rows.map { PathChange(replacing: $0.path, at: resolved($0.time)) }
        var rows = ChangeMerge([ChangeBatch(older).source, changes])
        var (kept, result) = ([PathChange](), RecentChanges())
        while let row = try await rows.next() {
            let isTime = row.subtreeTime != nil && row.attributes.isEmpty
            let mayErase =
                row.isEmptyRow || hasAttributes && row.subtreeTime == PathChange.versionDate
            let erases = mayErase ? try await hasRows(below: row.path) : false
            if row.isEmptyRow, !erases { continue }
            kept.append(row)
            result.append(row.path, time: row.subtreeTime ?? 0)
            guard isTime, !erases, result.encoded.count <= recentByteLimit else {
                let all = ChangeMerge([ChangeBatch(kept).source, rows])
                return .stored(MappedChanges(all) { $0.dated(time) })
            }
        }
        return .recent(result)
    }

    private func hasRows(below path: EditPath) async throws -> Bool {
        guard let root,
            let first = try await reader.position(from: path.key, in: reader.run(root))
        else { return false }
        return path.contains(first.path)
    }
}

extension TreeReader {
    /// The combined changes at and below a path.
    ///
    /// - Parameter runs: Oldest first.
    package func changes(below path: EditPath, inRuns runs: [CID]) -> any ChangeSource {
        ChangeMerge(
            runs.map { run -> any ChangeSource in
                var cursor = self.cursor(inRun: run)
                cursor.seek(to: path)
                return SubtreeChanges(cursor: cursor, path: path)
            })
    }
}

private struct SubtreeChanges: ChangeSource {
    var cursor: RunCursor
    let path: EditPath

    mutating func next() async throws -> PathChange? {
        try await cursor.next().flatMap { path.contains($0.path) ? $0 : nil }
    }
}
