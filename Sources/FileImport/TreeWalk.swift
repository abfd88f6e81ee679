import Importer
import PosixIO

/// An entry of a tree that is being added.
package struct WalkedEntry {
    package enum Content {
        case directory
        case file(FileDescriptor)
        case symlink(target: [UInt8])
    }

    package let path: ImportPath
    package let content: Content
    package let status: FileStatus

    package var kind: EntryKind {
        switch content {
        case .directory: .directory
        case .file: .file
        case .symlink: .symlink
        }
    }
}

/// What a walk has left out.
package struct WalkOmissions: Sendable {
    /// Hidden entries, a directory counted as one.
    package var hiddenCount = 0
    /// Sockets, FIFOs and devices.
    package var specialPaths: [String] = []
    /// Further ones, in an archive with too many to name.
    package var unnamedSpecialCount = 0
    /// Files that kept changing, and whether their previous version took their place.
    package var changingFiles: [(path: String, isKept: Bool)] = []
    /// The client's own cache and state directories.
    package var clientPaths: [String] = []
    /// For each name in `formatFileNames`, the first hidden entry that has it.
    package var formatPaths: [String: String] = [:]
    package var warnings = EntryWarnings()

    /// The metadata files of Zarr version 2, without which its chunks cannot be read.
    static let formatFileNames: Set = [".zarray", ".zattrs", ".zgroup", ".zmetadata"]
}

/// Walks one argument of an add depth first, entries in the order of their names' bytes.
///
/// Symlinks are entries unless the input's options or a trailing slash say to follow them.
/// Memory: the names of the open directories.
package final class TreeWalk {
    private struct Frame {
        let directory: Directory
        let status: FileStatus
        let names: [[UInt8]]
        var next = 0
    }

    private let tree: AddInput.Tree
    private let input: AddInput
    private let clientDirectories: [FileStatus]
    private var isStarted = false
    private var frames: [Frame] = []
    /// Names from the argument's own down to the innermost open directory.
    private var path: [[UInt8]] = []
    package private(set) var omissions = WalkOmissions()

    init(_ tree: AddInput.Tree, of input: AddInput) {
        self.tree = tree
        self.input = input
        // A directory that cannot be examined is not written either.
        clientDirectories = input.clientDirectories.compactMap { try? FileSystem.loadStatus($0) }
    }

    /// After an error, the next call continues with the following entry.
    package func next() throws -> WalkedEntry? {
        if !isStarted {
            isStarted = true
            return try start()
        }
        while let frame = frames.last {
            guard frame.next < frame.names.count else {
                frames.removeLast()
                path.removeLast()
                continue
            }
            frames[frames.count - 1].next += 1
            if let entry = try visit(frame.names[frame.next], in: frame.directory) { return entry }
        }
        return nil
    }

    /// The argument itself, which no rule leaves out.
    private func start() throws -> WalkedEntry {
        let (argument, follows) = (tree.argument, input.followsArguments || input.followsSymlinks)
        guard let status = try Directory.current.loadStatus(argument.bytes, followingLinks: follows)
        else { throw SourceError("\(argument): no such file or directory") }
        guard
            let entry = try enter(
                argument.bytes, in: .current, as: tree.name, status, follows: follows)
        else {
            throw SourceError(
                "\(argument) is a socket, FIFO or device; to upload its contents, "
                    + "use: ingest-cli add - < \(argument)")
        }
        return entry
    }

    /// `nil` for an entry that is left out.
    private func visit(_ name: [UInt8], in directory: Directory) throws -> WalkedEntry? {
        var location: String { "\(directory.file.path)/\(RawPath(bytes: name))" }
        var status: FileStatus
        do {
            guard let own = try directory.loadStatus(name) else { return nil }  // gone meanwhile
            status = own
            if own.kind == .symbolicLink, input.followsSymlinks {
                guard let target = try directory.loadStatus(name, followingLinks: true) else {
                    throw SourceError("\(location): the symlink's target does not exist")
                }
                status = target
            }
        } catch {
            if excludes(name, isDirectory: false, at: location) { return nil }
            throw error
        }
        if excludes(name, isDirectory: status.kind == .directory, at: location) { return nil }
        if status.kind == .directory, clientDirectories.contains(where: status.isSameFile) {
            omissions.clientPaths.append(location)
            return nil
        }
        do {
            let entry = try enter(
                name, in: directory, as: name, status, follows: input.followsSymlinks)
            if entry == nil { omissions.specialPaths.append(location) }
            return entry
        } catch let error as IOError where error.isNotFound {
            return nil  // removed since its status was read
        }
    }

    private func excludes(
        _ name: [UInt8], isDirectory: Bool, at location: @autoclosure () -> String
    ) -> Bool {
        if !input.rules.isEmpty,
            input.rules.ignores(Array(path.dropFirst()) + [name], isDirectory: isDirectory)
        {
            return true
        }
        guard !input.includesHidden, name.first == UInt8(ascii: ".") else { return false }
        omissions.hiddenCount += 1
        let text = String(decoding: name, as: UTF8.self)
        if WalkOmissions.formatFileNames.contains(text), omissions.formatPaths[text] == nil {
            omissions.formatPaths[text] = location()
        }
        return true
    }

    /// Opens an entry; `nil` for a socket, FIFO or device.
    private func enter(
        _ location: [UInt8], in parent: Directory, as name: [UInt8], _ status: FileStatus,
        follows: Bool
    ) throws -> WalkedEntry? {
        let importPath = try ImportPath(components: path + [name])
        var shown: String { RawPath(bytes: Array(importPath.joined)).description }
        switch status.kind {
        case .directory:
            let directory = try parent.openDirectory(location, followingLinks: follows)
            if follows { try rejectCycle(directory, status) }
            frames.append(
                Frame(directory: directory, status: status, names: try directory.loadNames()))
            path.append(name)
            return WalkedEntry(path: importPath, content: .directory, status: status)
        case .file:
            if input.preservesMode {
                omissions.warnings.note(fileMode: status.permissions, at: shown)
            }
            return try visit(try parent.openFile(location, followingLinks: follows), importPath)
        case .symbolicLink:
            let target = try parent.loadLinkTarget(location)
            if EntryWarnings.leavesTree(target, depth: path.count) {
                omissions.warnings.outwardLinks.add(shown)
            }
            return WalkedEntry(path: importPath, content: .symlink(target: target), status: status)
        case .other:
            return nil
        }
    }

    private func rejectCycle(_ directory: Directory, _ status: FileStatus) throws {
        for frame in frames where frame.status.isSameFile(as: status) {
            throw SourceError(
                "\(directory.file.path): symlink cycle back to \(frame.directory.file.path)"
            )
        }
    }

    private func visit(_ file: FileDescriptor, _ path: ImportPath) throws -> WalkedEntry {
        let status = try file.loadStatus()
        // It may have been replaced since its kind was looked at.
        guard status.kind == .file else { throw FileChanged(path: file.path) }
        if status.byteCount == 0 {
            let count = try withUnsafeTemporaryAllocation(byteCount: 1, alignment: 1) { byte in
                try file.readSome(into: byte, at: 0)
            }
            if count > 0 {
                try status.checkUnchanged(file)
                throw FileOfUnknownSize(path: file.path)
            }
        }
        return WalkedEntry(path: path, content: .file(file), status: status)
    }
}

/// A file has bytes, but says that it has none.
package struct FileOfUnknownSize: Error, CustomStringConvertible {
    package let path: String

    package var description: String {
        "\(path) has content but reports a size of 0, like files in /proc; to upload its "
            + "contents, use: ingest-cli add - < \(path)"
    }
}

/// A file is not what it was when it was opened.
package struct FileChanged: Error, CustomStringConvertible {
    package let path: String

    package init(path: String) { self.path = path }

    package var description: String {
        "\(path) changed while it was being read; retry when it is no longer being modified"
    }
}

extension FileStatus {
    fileprivate func isSameFile(as other: FileStatus) -> Bool {
        device == other.device && inode == other.inode
    }

    /// - Throws: `FileChanged` if the open file may have been written since this status was read.
    package func checkUnchanged(_ file: FileDescriptor) throws {
        let now = try file.loadStatus()
        // A writer can restore the mtime, but not the ctime. A chmod or a new hard link moves it too.
        let isChangeTimeExplained =
            (now.changedSeconds, now.changedNanoseconds) == (changedSeconds, changedNanoseconds)
            || now.permissions != permissions || now.linkCount != linkCount
        guard now.byteCount == byteCount, now.modifiedSeconds == modifiedSeconds,
            now.modifiedNanoseconds == modifiedNanoseconds, isChangeTimeExplained
        else { throw FileChanged(path: file.path) }
    }
}
