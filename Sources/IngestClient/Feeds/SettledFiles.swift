import FileImport
import PosixIO

/// The files and symlinks of a source that no writer seems to be working on.
struct SettledFiles: Sendable {
    /// Begins with the name of an argument.
    typealias Path = [[UInt8]]

    private static let slash = UInt8(ascii: "/")

    /// An upload reads an entry only while it has this status.
    var statuses: [Path: FileStatus] = [:]
    /// Files that a write through a memory mapping can change without changing their times.
    var untimed: Set<Path> = []
    var directories: [Path: FileStatus] = [:]
    let source: AddInput
    private let arguments: [[UInt8]: [UInt8]]

    /// Begins without any file.
    init(of source: AddInput) throws {
        self.source = source
        arguments = try Dictionary(source.trees.map { ($0.name, $0.argument.bytes) }) { _, _ in
            throw SourceError("two sources have the same name; put them in separate commands")
        }
    }

    func byteCount(of path: Path) -> Int { statuses[path]?.byteCount ?? 0 }

    /// The source without its other entries; `nil` if nothing is left.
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
        // The survey has decided about them, for the whole source.
        input.keepsOutwardLinks = true
        return input
    }

    /// `nil` if the entry is gone, or cannot be examined any more.
    func currentStatus(of path: Path) -> FileStatus? {
        try? Directory.current.loadStatus(location(of: path).bytes, isFresh: true)
    }

    func isUnchanged(_ path: Path) -> Bool {
        guard let settled = statuses[path] else { return false }
        return currentStatus(of: path)?.isUnchanged(since: settled) == true
    }

    /// The path as the user would type it.
    func location(of path: Path) -> RawPath {
        let top = argument(of: path)
        guard path.count > 1 else { return RawPath(bytes: top) }
        let below: [UInt8] = path.dropFirst().flatMap { [Self.slash] + $0 }
        return RawPath(bytes: top + below.dropFirst(top.last == Self.slash ? 1 : 0))
    }

    /// The location of a file without its name.
    func parentLocation(of path: Path) -> [UInt8] {
        Array(location(of: path).bytes.dropLast(path[path.count - 1].count))
    }

    /// The path as the errors of a walk have it.
    func walkedLocation(of path: Path) -> String {
        let names: [[UInt8]] = [argument(of: path)] + path.dropFirst()
        return names.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "/")
    }

    func argument(of path: Path) -> [UInt8] {
        guard let argument = arguments[path[0]] else {
            preconditionFailure("a path begins with the name of an argument")
        }
        return argument
    }
}
