import Importer

/// The rows of an attribute tree (RFC 0033) are changes, so they are layered like those of a draft.
///
/// A file's row sets that file. A directory's row has the attributes of the directory itself and,
/// in the place of its modification time, the time of everything at and below its path.
extension PathChange {
    /// Stands for the date of the version that the row is written for.
    package static let versionDate: Int64 = 0

    /// The row that dates a path of any kind, and hides all older rows at and below it.
    package init(replacing path: EditPath, at time: Int64) {
        let mtime = UnixFSTime(seconds: time / 1000, nanoseconds: UInt32(time % 1000) * 1_000_000)
        self.init(path, .directory(EntryMetadata(mtime: mtime)))
        replaces = true
    }

    /// The time of the paths at and below this one that have no row of their own.
    var subtreeTime: Int64? {
        guard case .directory(let metadata) = action, let time = metadata?.mtime else { return nil }
        return Int64(clamping: Int128(time.seconds) * 1000 + Int128(time.nanoseconds / 1_000_000))
    }

    /// Whether the row records nothing, and at most hides older ones.
    var isEmptyRow: Bool {
        switch action {
        case .put: false
        case .directory: subtreeTime == nil && attributes.isEmpty
        case .remove, .removeIfEmpty, .prune, .amend: true
        }
    }

    /// The row of a file or directory that gets this one's attributes; `nil` if it has none.
    package func copiedRow(to path: EditPath, at time: Int64) -> PathChange? {
        guard !attributes.isEmpty else { return nil }
        return PathChange(
            path, file.map { .put($0) } ?? .directory(nil), time: time, attributes: attributes)
    }

    /// The row that preserves what a draft shows at the path of this change.
    package var committedRow: PathChange? {
        var row = self
        if file == nil { row.action = .directory(nil) }
        row.replaces = clears
        row.basis = nil
        return clears || action == .removeIfEmpty || !attributes.isEmpty ? row : nil
    }

    /// Replaces `versionDate`.
    func dated(_ date: Int64) -> PathChange {
        guard subtreeTime == Self.versionDate else { return self }
        var row = self
        row.action = PathChange(replacing: path, at: date).action
        return row
    }
}
