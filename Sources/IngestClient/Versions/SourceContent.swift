import FileImport
import Importer
import IngestAPI
import Multiformats

/// What an upload learns from reading its source, apart from the blocks.
struct SourceContent {
    let root: ImportedEntry
    /// For the header of the CAR. The first is the root.
    var roots: [CID]
    var omissions: [WalkOmissions] = []
    /// The size of the whole tree, which the service cannot derive from a partial CAR. `nil` if the
    /// source has only blocks, and no entries.
    var totals: AddParameters.Totals?
    /// How the files differ from those of the base, if their paths were compared.
    var files: VersionSummary.FileCounts?

    init(root: ImportedEntry) {
        self.root = root
        roots = [root.cid]
    }

    /// The content of a source that has only blocks.
    init(roots: [CID]) {
        root = ImportedEntry(
            path: [], cid: roots[0], cumulativeByteCount: 0, fileByteCount: 0, kind: .file)
        self.roots = roots
    }
}
