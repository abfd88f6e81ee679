import FileImport
import Glibc
import IngestAPI

extension UploadContext {
    /// Refuses a single file in place of a directory before it is sent. The service would refuse it
    /// only at the commit.
    package func checkReplacement(
        of target: TargetDataset, by input: AddInput, _ parameters: AddParameters
    ) async throws {
        guard let previous = target.entry?.latest, previous.pin.files != 0, !parameters.replaces,
            parameters.format == .unixfs, try !parameters.importOptions().wrap, input.isSingleFile
        else { return }
        let top = DatasetLocation(name: previous.pin.name, path: DatasetPath())
        // If the version cannot be read, the service decides.
        guard (try? await client.editTarget(top, draft: nil))?.entry?.type == .directory else {
            return
        }
        let refusal = WouldReplace.fileOverDirectory("\(previous.pin.name)@\(previous.version)")
        throw ClientError.refused(ErrorDocument(refusal.errorCode, refusal.description))
    }
}

extension AddInput {
    fileprivate var isSingleFile: Bool {
        guard let tree = trees.first else { return true }
        let flags = followsArguments || followsSymlinks ? 0 : AT_SYMLINK_NOFOLLOW
        var status = stat()
        // The upload reports a path that cannot be examined.
        return trees.count == 1 && fstatat(AT_FDCWD, tree.argument.cString, &status, flags) == 0
            && status.st_mode & S_IFMT != S_IFDIR
    }
}
