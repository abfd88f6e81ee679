import DatasetEditing
import Multiformats

/// Lets attributes follow their content into a new version (RFC 0033).
struct InheritedAttributes: Sendable {
    /// Of the previous version, which `old` reads.
    let tree: AttributeTree
    let old: TreeReader
    let new: TreeReader
    let root: CID
    let time: Int64

    /// A file that is written without attributes keeps those of the same content.
    func completing(_ rows: any ChangeSource) -> any ChangeSource {
        guard tree.hasAttributes else { return rows }
        return MappedChanges(rows) { row in
            guard row.attributes.isEmpty, row.clears, row.action != .remove,
                let earlier = try await tree.attributedRow(at: row.path), let before = earlier.file,
                let file = try await new.entry(at: row.path, in: root),
                try await isSameContent(file, as: before)
            else { return row }
            let record = PathRecord(
                time: row.file == nil ? time : row.time, attributes: earlier.attributes)
            return PathChange(
                row.path, .put(file), time: record.time,
                attributes: record.attributes(movedFrom: before, to: file))
        }
    }

    /// A file that an import has fetched again gets only what its source has changed.
    func merging(import changes: any ChangeSource) -> any ChangeSource {
        MappedChanges(changes) { change in
            guard let file = change.file, !change.attributes.isEmpty,
                let earlier = try await tree.attributedRow(at: change.path),
                let before = earlier.file, try await isSameContent(file, as: before)
            else { return change }
            var merged = change
            merged.attributes = AttributeMerge.importing(
                change.attributes, over: earlier.attributes)
            return file.cid == before.cid && merged.attributes == earlier.attributes ? nil : merged
        }
    }

    /// A write that replaces an unreadable file must not fail because of that file.
    private func isSameContent(_ file: TreeEntry, as before: TreeEntry) async throws -> Bool {
        do {
            return try await new.isSameContent(file, as: before, in: old)
        } catch  where error.isDamage {
            return false
        }
    }
}
