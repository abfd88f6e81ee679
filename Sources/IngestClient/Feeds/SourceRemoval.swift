import FileImport
import Multiformats
import PosixIO

/// Deletes files whose content is stored, unless they have changed (RFC 0063).
///
/// No call deletes a name only if it still means a certain file. So a file is first set aside under
/// a name that no writer uses, and is examined again.
struct SourceRemoval {
    typealias Path = SettledFiles.Path
    /// Computes the CID of a single file as the upload did.
    typealias Hash = (AddInput) async throws -> CID?

    private struct Candidate {
        let path: Path
        let directory: Directory
        /// Its present name.
        var name: [UInt8]
        /// Whether its status cannot prove that it has the stored content.
        let needsHash: Bool
    }

    private static let batchLimit = 1024
    /// Each takes a descriptor.
    private static let directoryLimit = 32
    /// For an `open` that has found a file just before it was renamed.
    private static let settlingTime = Duration.milliseconds(100)

    private(set) var removed: [Path] = []
    /// Why a file that is stored cannot be deleted.
    private(set) var failures: [Path: String] = [:]
    private let stored: [Path: CID]
    private let files: SettledFiles
    private let hash: Hash
    private var batch: [Candidate] = []
    private var directoryCount = 0

    /// Returns the files that a killed run was about to delete to their names.
    ///
    /// - Returns: The errors of those that stay as they are.
    static func recover(in source: AddInput) throws -> [String] {
        let files = try SettledFiles(of: source)
        // Each stands for the directory that holds it. An argument itself may have been set aside.
        var entries = Set(source.trees.map { [$0.name] })
        // The survey that follows reports what cannot be read.
        var scan = SourceScan { _ in }
        try scan.walk(source) { entry in
            guard entry.kind == .directory else { return }
            entries.remove(entry.path.components)
            entries.insert(entry.path.components + [[]])
        }
        let places = Dictionary(entries.map { (files.parentLocation(of: $0), $0) }) { $1 }
        let parents = ParentDirectories(of: files)
        var failures: [String] = []
        for path in places.values {
            // Nothing has been set aside in a directory that is gone or cannot be listed.
            guard let parent = try? parents.parent(of: path), let names = try? parent.loadNames()
            else { continue }
            for name in names where WorkName.matches(name) {
                do {
                    try WorkName.recover(name, in: parent)
                } catch {
                    // Otherwise another run was faster.
                    if (error as? IOError)?.isGone != true { failures.append("\(error)") }
                }
            }
        }
        return failures
    }

    /// - Parameter stored: The content of each file that the dataset is known to have intact.
    init(of stored: [Path: CID], among files: SettledFiles, hash: @escaping Hash) async throws {
        self.stored = stored
        self.files = files
        self.hash = hash
        let parents = ParentDirectories(of: files)
        let ordered = stored.keys.map { (parent: files.parentLocation(of: $0), path: $0) }
            .sorted { $0.parent.lexicographicallyPrecedes($1.parent) }
        for (_, path) in ordered {
            if batch.count == Self.batchLimit || directoryCount == Self.directoryLimit {
                try await deleteBatch()
            }
            do {
                try await setAside(path, in: parents.parent(of: path))
            } catch {
                try note(error, of: path)
            }
        }
        try await deleteBatch()
    }

    private mutating func setAside(_ path: Path, in directory: Directory) async throws {
        let name = path[path.count - 1]
        guard let read = files.statuses[path], let now = try statusIfAsRead(path, name, directory)
        else { return }
        // The deletion of another hard link moves the change time too.
        let needsHash = files.untimed.contains(path) || !now.isUnchanged(since: read)
        var candidate = Candidate(
            path: path, directory: directory, name: name, needsHash: needsHash)
        do {
            candidate.name = try WorkName.setAside(name, in: directory)
        } catch let error as IOError where error.isNoSpace {
            // Only a deletion frees space for a longer name.
            guard !batch.isEmpty else {
                _ = try await delete(candidate)
                return
            }
            try await deleteBatch()
            return try await setAside(path, in: directory)
        }
        if batch.last?.directory !== directory { directoryCount += 1 }
        batch.append(candidate)
    }

    private mutating func deleteBatch() async throws {
        guard !batch.isEmpty else { return }
        // After a cancellation, the next run returns the files to their names.
        try await Task.sleep(for: Self.settlingTime)
        directoryCount = 0
        for candidate in exchange(&batch, with: []) {
            let path = candidate.path
            do {
                if try await delete(candidate) { continue }
            } catch {
                try note(error, of: path)
            }
            do {
                try WorkName.restore(
                    candidate.name, in: candidate.directory, as: path[path.count - 1],
                    in: candidate.directory)
            } catch {
                try note(error, of: path)
            }
        }
    }

    /// - Returns: `false` if the file has changed.
    private mutating func delete(_ candidate: Candidate) async throws -> Bool {
        let path = candidate.path
        guard let read = files.statuses[path],
            let now = try statusIfAsRead(path, candidate.name, candidate.directory)
        else { return false }
        // A new inode number means another file, or a share that has forgotten the number.
        if candidate.needsHash || !now.isSameFile(as: read) {
            guard try await hasStoredContent(candidate),
                let after = try statusIfAsRead(path, candidate.name, candidate.directory),
                after.isUnchanged(since: now)
            else { return false }
        }
        try candidate.directory.remove(candidate.name, isDirectory: false)
        removed.append(path)
        return true
    }

    /// `nil` if the file has a writer, or another size or mtime than the upload has read.
    private func statusIfAsRead(_ path: Path, _ name: [UInt8], _ directory: Directory) throws
        -> FileStatus?
    {
        guard let read = files.statuses[path] else { return nil }
        // In this order, a writer is either still there or has changed the status.
        if read.kind == .file, try directory.openFile(name).writers == .present { return nil }
        guard let now = try directory.loadStatus(name, isFresh: true) else { return nil }
        return now.isUnchanged(since: read, ignoringChangeTime: true) ? now : nil
    }

    private func hasStoredContent(_ candidate: Candidate) async throws -> Bool {
        let location = RawPath(bytes: files.parentLocation(of: candidate.path) + candidate.name)
        do {
            let cid = try await hash(AddInput(source: .trees([AddInput.tree(location)])))
            return cid != nil && cid == stored[candidate.path]
        } catch  where error is FileChanged || error is SourceError {
            // It is being written, or has been moved.
            return false
        }
    }

    private mutating func note(_ error: any Error, of path: Path) throws {
        guard let error = error as? IOError else { throw error }
        // Its writer has renamed it, or another run has removed it.
        guard !error.isGone else { return }
        failures[path] = "\(IOError("delete", "\(files.location(of: path))", error.cause))"
    }
}
