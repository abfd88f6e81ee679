import FileImport
import Glibc
import PosixIO

/// The files and symlinks of a source that no writer seems to be working on (RFC 0063).
package struct SettledFiles: Sendable {
    /// Begins with the name of an argument.
    typealias Path = [[UInt8]]

    /// An upload reads an entry only while it has this status.
    private(set) var statuses: [Path: FileStatus] = [:]
    /// Files that a write through a memory mapping can change without changing their times.
    private(set) var untimed: Set<Path> = []
    /// Files that are too young, or open for writing.
    package private(set) var waitingCount = 0
    private var directories: [Path: FileStatus] = [:]
    let source: AddInput

    /// - Parameters:
    ///   - minimumAge: Without it, every file must allow a lease.
    ///   - report: Receives each entry that cannot be read.
    package init(of source: AddInput, minimumAge: Duration?, report: @escaping (String) -> Void)
        async throws
    {
        guard Set(source.trees.map(\.name)).count == source.trees.count else {
            throw SourceError("two sources have the same name; put them in separate commands")
        }
        self.source = source
        var found: [(path: Path, status: FileStatus)] = []
        var scan = SourceScan(report: report)
        try scan.walk(source) { entry in
            let path = Array(entry.path.components)
            if !path.contains(RemovalFolder.name) { found.append((path, entry.status)) }
        }
        // The inode's change time also covers a copy that has been given its original's mtime.
        var limit = FileClock.now
        limit.tv_sec -= Int(minimumAge?.components.seconds ?? 0)
        let parents = ParentDirectories(of: source)
        for (path, status) in found {
            if status.kind == .directory {
                directories[path] = status
            } else if minimumAge != nil, status.hasChanged(since: limit) {
                waitingCount += 1
            } else {
                try await examine(path, status, in: parents, needsLease: minimumAge == nil)
            }
        }
    }

    package var count: Int { statuses.count }

    /// The source without the other entries; `nil` if nothing is left.
    package var input: AddInput? { input(limitedTo: statuses.keys) }

    func input(limitedTo paths: some Sequence<Path>) -> AddInput? {
        var selected: [Path: FileStatus] = [:]
        for path in paths {
            selected[path] = statuses[path]
            for count in 1..<path.count {
                let parent = Array(path.prefix(count))
                selected[parent] = directories[parent]
            }
        }
        guard !selected.isEmpty else { return nil }
        var input = source
        input.source = .trees(source.trees.filter { selected[[$0.name]] != nil })
        input.selection = selected
        return input
    }

    mutating func exclude(_ path: Path) { statuses[path] = nil }

    /// The path as the user would type it.
    func location(of path: Path) -> String {
        let argument = source.trees.first { $0.name == path[0] }?.argument.bytes ?? path[0]
        let slash = UInt8(ascii: "/")
        let top = argument.last == slash ? argument.dropLast() : argument[...]
        return RawPath(bytes: top + path.dropFirst().flatMap { [slash] + $0 }).description
    }

    private mutating func examine(
        _ path: Path, _ status: FileStatus, in parents: ParentDirectories, needsLease: Bool
    ) async throws {
        try await Self.waitForNextTick(after: status)
        guard status.kind == .file else {
            statuses[path] = status
            return
        }
        let file: FileDescriptor
        do {
            file = try parents.parent(of: path).openFile(path[path.count - 1])
        } catch let error as IOError where error.isNotFound {
            // Its writer has renamed it, or another run has removed it.
            return
        }
        switch file.writers {
        case .present: waitingCount += 1
        case .unknown where needsLease:
            throw SourceError(
                "cannot tell whether \(location(of: path)) is still being written, because it is on "
                    + "a network file system or belongs to another user; add --min-age with a "
                    + "time that no writer pauses for, such as --min-age 10m")
        case .absent, .unknown:
            statuses[path] = status
            if !file.exposeMappedWrites(status) { untimed.insert(path) }
        }
    }

    /// A write within the same tick of the file system's clock would leave the status as it is.
    private static func waitForNextTick(after status: FileStatus) async throws {
        // The limit is for a file system whose clock is ahead.
        for _ in 0..<70 where FileStamp(status) == nil && status.changedSeconds <= time(nil) {
            try await Task.sleep(for: .milliseconds(50))
        }
    }
}

/// Opens the directories that hold the entries of a source, and keeps the last one open.
final class ParentDirectories {
    private let trees: [AddInput.Tree]
    private var last: (path: SettledFiles.Path, directory: Directory)?

    init(of source: AddInput) { trees = source.trees }

    func parent(of path: SettledFiles.Path) throws -> Directory {
        guard let tree = trees.first(where: { $0.name == path[0] }) else {
            preconditionFailure("a path begins with the name of an argument")
        }
        guard path.count > 1 else { return try Self.parent(ofArgument: tree) }
        let above = Array(path.dropLast())
        if let last, last.path == above { return last.directory }
        let top = try Directory.current.openDirectory(tree.argument.bytes, followingLinks: true)
        let directory = try top.openDirectory(path: above.dropFirst())
        last = (above, directory)
        return directory
    }

    static func parent(ofArgument tree: AddInput.Tree) throws -> Directory {
        let above = Array(tree.argument.bytes.dropLast(tree.name.count))
        return try Directory.current.openDirectory(
            above.isEmpty ? Array(".".utf8) : above, followingLinks: true)
    }
}
