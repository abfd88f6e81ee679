import Importer
import Multiformats

/// What an edit produced. The counts are of files and symlinks.
package struct EditResult: Equatable, Sendable {
    package var root: TreeEntry
    package var isChanged: Bool
    package var addedCount: Int
    package var replacedCount: Int
    package var removedCount: Int
    /// The change of the number of regular files.
    package var fileCountDelta: Int
    package var fileByteCountDelta: Int
}

/// Applies changes to a UnixFS tree, and rebuilds only the directory nodes above them.
///
/// If an import with the same options produced the tree, the new root is that of an import of the
/// changed tree. Directories that become empty stay, unless a change prunes them.
package struct TreeEditor: Sendable {
    package enum Conflicts: Sendable {
        /// A missing path, or a file where a directory is needed or the reverse, is an error.
        case refuse
        /// The change wins, as in `DraftView`.
        case overwrite
    }

    private let reader: TreeReader
    private let options: ImportOptions
    private let conflicts: Conflicts

    package init(reader: TreeReader, options: ImportOptions, conflicts: Conflicts) {
        self.reader = reader
        self.options = options
        self.conflicts = conflicts
    }

    /// Memory does not depend on the number of changes or on the size of a directory.
    ///
    /// - Parameters:
    ///   - root: `nil` for a new dataset.
    ///   - emit: Receives the new directory nodes. Their other links lead into `root` or into the
    ///     entries that were put. Discard them after an error.
    package func apply(
        _ changes: any ChangeSource, to root: CID?, emit: BlockSink
    ) async throws -> EditResult {
        let edit = TreeEdit(
            MappedChanges(changes) { $0.isAmendment ? nil : $0 }, reader: reader, options: options,
            isStrict: conflicts == .refuse,
            isMove: false)
        return try await edit.run(on: root, emit: emit)
    }

    /// Moves an entry without counting its files, so a directory counts as one added and one removed entry.
    /// It merges with a directory at the destination. Conflicts are always refused.
    package func move(
        _ from: EditPath, to: EditPath, in root: CID, emit: BlockSink
    ) async throws -> EditResult {
        guard let entry = try await reader.entry(at: from, in: root) else {
            throw EditError.missingPath(from)
        }
        guard from == to || !from.contains(to) else {
            throw EditError.moveIntoItself(from: from, to: to)
        }
        if to.depth > from.depth || to.key.count > from.key.count {
            try await PathLimitCheck.run(entry, at: to, reader: reader)
        }
        let changes = from == to ? [] : [PathChange(from, .remove), PathChange(to, .put(entry))]
        let edit = TreeEdit(
            ChangeBatch(changes).source, reader: reader, options: options, isStrict: true,
            isMove: true)
        return try await edit.run(on: root, emit: emit)
    }
}
