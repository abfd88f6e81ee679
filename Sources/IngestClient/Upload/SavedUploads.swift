import FileImport
import IngestAPI
import PosixIO

/// An upload that is open at a service, as this machine remembers it.
struct SavedUpload: Codable, Equatable {
    var upload: String
    /// The source's root, if that upload commits it. The service reports only the dataset's.
    var root: String?
    /// For an upload that was refused for its size, a hash of its command.
    var fingerprints: [UInt64]?
}

/// Remembers uploads that are open, one directory for each source with its options and service, below
/// `$XDG_STATE_HOME/ingest-cli/uploads`. One process at a time has such a directory.
final class SavedUploads: Sendable {
    private static let fileByteLimit = 1 << 30

    private let directory: String
    private let lock: DirectoryLock
    private var path: String { directory + "/upload.json" }
    private var originPath: String { directory + "/origin" }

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

    /// - Returns: `nil` when none is open, or when what is there is not ours.
    func load() throws -> SavedUpload? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        // Written by another version: nothing to go on from.
        let saved = try? JSONBody.decode(
            SavedUpload.self, from: FileSystem.loadFile(path, byteLimit: Self.fileByteLimit))
        return saved?.upload.isEmpty == false ? saved : nil
    }

    func save(_ upload: SavedUpload) throws {
        try FileSystem.saveFile(path, try JSONBody.encode(upload), permissions: 0o600)
    }

    /// There is nothing to go on with any more.
    func remove() throws {
        guard try FileSystem.loadStatus(directory) != nil else { return }
        let names = try FileSystem.loadNames(ifPresent: directory)
        // The lock goes last. NFS gives an open file that was removed a name with a dot.
        for name in names.filter({ $0 != "lock" && !$0.hasPrefix(".") }) + ["lock"] {
            try FileSystem.removeFile("\(directory)/\(name)")
        }
        do {
            try FileSystem.removeDirectory(directory)
        } catch {
            // NFS keeps what is open under another name; this directory is used again for the same source.
            guard error.isAlreadyThere else { throw error }
        }
    }
}
