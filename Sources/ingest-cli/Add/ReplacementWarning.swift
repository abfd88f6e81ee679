import FileImport
import Glibc
import IngestAPI
import IngestClient

/// Warns before a single file becomes the whole of a dataset that is a directory.
enum ReplacementWarning {
    static func show(
        for inputs: [AddInput], _ parameters: AddParameters, replacing entry: CatalogEntry?,
        _ client: ServiceClient
    ) async throws {
        guard let previous = entry?.latest, parameters.format == .unixfs,
            try !parameters.importOptions().wrap, inputs.contains(where: isSingleFile)
        else { return }
        let top = DatasetLocation(name: previous.pin.name, path: DatasetPath())
        // An add also replaces a version that cannot be read.
        guard (try? await client.editTarget(top, draft: nil))?.entry?.type == .directory else {
            return
        }
        let files = previous.pin.files.map { " and its \(Int(clamping: $0).counting("file"))" }
        Console.shared.warn(
            "a single file without a name replaces the directory \(previous.reference)\(files ?? ""); "
                + "to add a file to a dataset, use ingest-cli put; to undo this add, run "
                + "ingest-cli dataset rollback \(previous.reference)")
    }

    private static func isSingleFile(_ input: AddInput) -> Bool {
        guard input.archive == nil else { return false }
        guard let tree = input.trees.first else { return true }
        let flags = input.followsArguments || input.followsSymlinks ? 0 : AT_SYMLINK_NOFOLLOW
        var status = stat()
        // The upload reports a path that cannot be examined.
        return fstatat(AT_FDCWD, tree.argument.cString, &status, flags) == 0
            && status.st_mode & S_IFMT != S_IFDIR
    }
}
