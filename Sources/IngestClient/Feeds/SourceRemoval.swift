import FileImport
import PosixIO

/// Deletes the files of a source that a committed version has (RFC 0063).
package struct SourceRemoval {
    private struct Group {
        let folder: RemovalFolder
        var paths: [SettledFiles.Path] = []
    }

    /// Each takes three descriptors.
    private static let groupLimit = 32
    /// For an `open` that has found a file just before it was moved.
    private static let settlingTime = Duration.milliseconds(100)

    package private(set) var removedCount = 0
    /// Why a file that is stored cannot be deleted.
    package private(set) var failures: [String] = []
    private let files: SettledFiles
    private var groups: [SettledFiles.Path: Group] = [:]

    /// Returns the files that a killed run was about to delete to their names.
    package static func recover(in source: AddInput) throws {
        var directories: [SettledFiles.Path] = []
        // The survey that follows reports what cannot be read.
        var scan = SourceScan { _ in }
        try scan.walk(source) { entry in
            if entry.kind == .directory { directories.append(Array(entry.path.components)) }
        }
        let parents = ParentDirectories(of: source)
        for path in directories {
            do {
                try RemovalFolder.recover(in: parents.parent(of: path + [RemovalFolder.name]))
            } catch let error as IOError where error.isNotFound {
                continue
            }
        }
        for tree in source.trees where !directories.contains([tree.name]) {
            try RemovalFolder.recover(in: ParentDirectories.parent(ofArgument: tree))
        }
    }

    /// Deletes those of the stored files that are still what the upload has read.
    init(of stored: [SettledFiles.Path], among files: SettledFiles) async throws {
        self.files = files
        let parents = ParentDirectories(of: files.source)
        let ordered = stored.map { (parent: Array($0.dropLast().joined(separator: [0])), path: $0) }
            .sorted { $0.parent.lexicographicallyPrecedes($1.parent) }
        for (_, path) in ordered {
            // An argument has a directory of its own.
            let key = path.count == 1 ? path + [[]] : Array(path.dropLast())
            if groups[key] == nil, groups.count == Self.groupLimit { try await deleteGroups() }
            attempt { try $0.setAside(path, from: parents.parent(of: path), inGroup: key) }
        }
        try await deleteGroups()
    }

    private mutating func setAside(
        _ path: SettledFiles.Path, from parent: Directory, inGroup key: SettledFiles.Path
    ) throws {
        guard try isAsRead(path, in: parent, wasMoved: false) else { return }
        if groups[key] == nil { groups[key] = Group(folder: try .create(in: parent)) }
        try groups[key]?.folder.take(path[path.count - 1])
        groups[key]?.paths.append(path)
    }

    private mutating func deleteGroups() async throws {
        guard !groups.isEmpty else { return }
        // After a cancellation, the next run returns the files to their names.
        try await Task.sleep(for: Self.settlingTime)
        for group in exchange(&groups, with: [:]).values {
            for path in group.paths {
                attempt { try $0.delete(path, in: group.folder.directory) }
            }
            try group.folder.close()
        }
    }

    private mutating func delete(_ path: SettledFiles.Path, in folder: Directory) throws {
        guard try isAsRead(path, in: folder, wasMoved: true) else { return }
        try folder.remove(path[path.count - 1], isDirectory: false)
        removedCount += 1
    }

    /// - Parameter wasMoved: That has set the change time.
    private func isAsRead(_ path: SettledFiles.Path, in directory: Directory, wasMoved: Bool) throws
        -> Bool
    {
        let name = path[path.count - 1]
        guard let read = files.statuses[path] else { return false }
        // In this order, a writer is either still there or has changed the status.
        if read.kind == .file, try directory.openFile(name).writers == .present { return false }
        guard let now = try directory.loadStatus(name, isFresh: true) else { return false }
        return now.isUnchanged(since: read, ignoringChangeTime: wasMoved)
    }

    private mutating func attempt(_ body: (inout SourceRemoval) throws -> Void) {
        do {
            try body(&self)
        } catch let error as IOError where error.isNotFound {
            // Its writer has renamed it, or another run has removed it.
        } catch {
            failures.append("\(error)")
        }
    }
}
