import DatasetEditing
import Importer

extension TreeReader {
    /// Adds its totals to a directory, so that the attempts of an edit need not walk it.
    func counting(_ entry: TreeEntry) async throws -> TreeEntry {
        guard entry.kind == .directory else { return entry }
        let totals = try await totals(of: entry)
        var counted = entry
        (counted.fileCount, counted.fileByteCount) = (
            totals.fileCount, UInt64(totals.fileByteCount)
        )
        return counted
    }
}
