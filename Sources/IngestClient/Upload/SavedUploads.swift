import FileImport
import IngestAPI
import Multiformats
import PosixIO
import Spill

/// Remembers uploads that are open, one directory for each source with its options and service, below
/// `$XDG_STATE_HOME/ingest-cli/uploads`. One process at a time has such a directory.
final class SavedUploads: Sendable {
    private static let fileByteLimit = 1 << 30

    private let directory: String
    private let lock: DirectoryLock
    private var path: String { directory + "/upload.json" }
    private var blocksPath: String { directory + "/base-blocks" }
    private var inheritedPath: String { directory + "/inherited-blocks" }
    private var originPath: String { directory + "/origin" }
    var sectionsPath: String { directory + "/sections" }

    /// - Parameter words: What makes two adds the same.
    /// - Throws: `SourceError` when another process is at the same add; `IOError` when nothing can be
    ///   remembered here.
    init(_ words: [String]) throws {
        directory = try Self.directory(for: words)
        try FileSystem.makeDirectory(directory, permissions: 0o700)
        do {
            lock = try DirectoryLock(directory)
        } catch .held(_, let process) {
            throw SourceError(
                "\(process.map { "process \($0)" } ?? "another process") is already uploading this source; "
                    + "wait for it, or start a separate upload with --resume never")
        } catch .failed(let error) {
            throw error
        }
    }

    /// Whether an earlier process left an upload, without locking or creating anything.
    static func exists(_ words: [String]) -> Bool {
        // An upload that needs the state directory reports why it is unusable.
        (try? FileSystem.loadStatus(directory(for: words) + "/upload.json")) != nil
    }

    /// Takes over the state that an earlier process left for the same source under another address,
    /// if this service knows its upload.
    ///
    /// - Parameter words: Contain the client's `addressList`.
    static func adopt(
        _ words: [String], _ client: ServiceClient, isKnown: (_ upload: String) async throws -> Bool
    ) async throws {
        // Whatever cannot be read here cannot be resumed either.
        guard !words.isEmpty, !exists(words), let folder = try? StateFile.path("uploads"),
            let names = try? FileSystem.loadNames(ifPresent: folder), !names.isEmpty
        else { return }
        let source = try origin(of: words, client)
        for other in names.map({ "\(folder)/\($0)" }) {
            guard let bytes = try? FileSystem.loadFile(other + "/origin", byteLimit: 256),
                bytes.starts(with: source.utf8), let lock = try? DirectoryLock(other)
            else { continue }
            let upload = String(decoding: bytes.dropFirst(source.utf8.count), as: UTF8.self)
            guard try await isKnown(upload) else { continue }
            try SavedUploads(words).remove()
            try withExtendedLifetime(lock) {
                try FileSystem.rename(other, to: directory(for: words))
            }
            return
        }
    }

    /// Lets `adopt` find the saved upload.
    func saveOrigin(of upload: String, _ words: [String], _ client: ServiceClient) throws {
        let text = try Self.origin(of: words, client) + upload
        try FileSystem.saveFile(originPath, Array(text.utf8), permissions: 0o600)
    }

    private static func origin(of words: [String], _ client: ServiceClient) throws -> String {
        try StateFile.name(for: words.filter { $0 != client.addressList }) + " "
    }

    private static func directory(for words: [String]) throws -> String {
        try StateFile.path("uploads", for: words)
    }

    /// The predecessor of a saved upload, with the blocks that the upload omits; `nil` if they are lost.
    func loadPredecessor(_ upload: String, hasBlocks: Bool, scratch: any ScratchSpace)
        -> Predecessor?
    {
        guard hasBlocks else { return Predecessor(upload: upload) }
        let blocks = BaseBlocks.none(scratch: scratch)
        return (try? blocks.load(from: inheritedPath)).map {
            Predecessor(upload: upload, blocks: blocks)
        }
    }

    /// - Returns: `nil` if the list is lost, so that the upload cannot be resumed.
    func loadBlocks(of base: SavedUpload.Base, scratch: any ScratchSpace) -> BaseBlocks? {
        do {
            let blocks = BaseBlocks(
                root: try CID(base.root), isComplete: base.isComplete, scratch: scratch)
            try blocks.load(from: blocksPath)
            return blocks
        } catch {
            return nil
        }
    }

    /// - Returns: `nil` when none is open, or when what is there is not ours.
    func load() throws -> SavedUpload? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        // Written by another version: nothing to go on from.
        return try? JSONBody.decode(
            SavedUpload.self, from: FileSystem.loadFile(path, byteLimit: Self.fileByteLimit))
    }

    func save(_ upload: SavedUpload, base: BaseBlocks? = nil, inherited: BaseBlocks? = nil) throws {
        try inherited?.save(to: inheritedPath)
        try base?.save(to: blocksPath)
        try FileSystem.saveFile(path, try JSONBody.encode(upload), permissions: 0o600)
    }

    /// Forgets the upload and keeps the lock.
    func clear() throws {
        try FileSystem.removeFile(path)
        for list in [blocksPath, inheritedPath, originPath] { try FileSystem.removeFile(list) }
        try FileSystem.removeFile(sectionsPath)
    }

    /// There is nothing to go on with any more.
    func remove() throws {
        guard try FileSystem.loadStatus(directory) != nil else { return }
        try clear()
        try FileSystem.removeFile(directory + "/lock")
        do {
            try FileSystem.removeDirectory(directory)
        } catch  where error.isAlreadyThere {
            // NFS keeps what is open under another name; this directory is used again for the same source.
        }
    }
}
