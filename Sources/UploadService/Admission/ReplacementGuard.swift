import DatasetEditing
import EditService
import Importer
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Refuses an upload that would replace content with nothing, or a directory with one file.
///
/// It reads the dataset just before the commit. It guards against accidents, not against
/// concurrent writers, which have `if-version`.
struct ReplacementGuard {
    /// What an upload has received.
    struct Source {
        let root: ImportedEntry
        /// `nil` for a CAR whose sender has not counted the files.
        let fileCount: Int?
        /// The path below the root of the only file, if that is empty.
        let emptyFile: [[UInt8]]?
    }

    private let editor: DatasetEditor
    private let driver: any ReplicatedState
    private let options: UploadOptions
    private let target: UploadTarget?
    private let isPiped: Bool
    private let mayReplaceAnything: Bool

    init(
        _ parameters: AddParameters, _ options: UploadOptions, editor: DatasetEditor,
        driver: any ReplicatedState
    ) {
        // A mirror repeats the history of another cluster, with the dates of its versions.
        let isCopy = parameters.pin.version.createdAt != nil
        mayReplaceAnything = parameters.replaces || isCopy || options.name.isEmpty
        self.editor = editor
        self.driver = driver
        self.options = options
        target = parameters.target
        isPiped = parameters.terms.isPiped == true && parameters.format != .tar
    }

    /// - Throws: `WouldReplace`.
    func check(_ source: Source) async throws {
        if mayReplaceAnything { return }
        guard let target else { return try await checkNewVersion(source) }
        // Directories merge, and a file never replaces one, so only a pipe can remove content.
        guard isPiped, let names = source.emptyFile else { return }
        let path = DatasetPath(components: target.path.components + names)
        guard let old = try await entry(at: path, draft: target.draft), old.kind == .file,
            old.fileByteCount > 0
        else { return }
        throw WouldReplace.emptyPipe("\(options.name)/\(path)")
    }

    private func checkNewVersion(_ source: Source) async throws {
        let isFile = source.root.kind != .directory
        let isEmptyPipe = isPiped && source.emptyFile != nil
        guard isFile || isEmptyPipe || source.fileCount == 0, let old = try await newestVersion(),
            old.record.root.asV1 != source.root.cid.asV1, old.record.fileCount != 0
        else { return }
        let name = "\(options.name)@\(old.number)"
        if isEmptyPipe, old.record.contentByteCount > 0 { throw WouldReplace.emptyPipe(name) }
        if source.fileCount == 0, !isFile { throw WouldReplace.emptySource(name) }
        if isFile, try await isDirectory(old.record) { throw WouldReplace.fileOverDirectory(name) }
    }

    private func newestVersion() async throws -> (number: Int, record: RootRecord)? {
        try await driver.read { [options] state in
            guard let dataset = state.dataset(writtenWith: options),
                let claim = state.version(.latest, of: dataset.id),
                let number = claim.version?.number
            else { return nil }
            return state.record(of: claim).map { (number, $0) }
        }
    }

    private func isDirectory(_ version: RootRecord) async throws -> Bool {
        if version.fileCount ?? 0 > 1 { return true }
        guard version.root.codec == .dagPB else { return false }
        return try await entry(at: DatasetPath(), draft: nil)?.kind == .directory
    }

    /// `nil` also for an entry that cannot be read, because an upload is the way to replace it.
    private func entry(at path: DatasetPath, draft: String?) async throws -> TreeEntry? {
        let address = DraftAddress(options, draft: draft)
        do {
            return try await editor.drafts.reader.read(address, linearizable: false) {
                try await $0.view.entry(at: EditPath(path))?.entry
            }
        } catch  where error.isDamage {
            return nil
        }
    }
}
