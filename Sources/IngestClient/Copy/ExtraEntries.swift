import FileImport
import PosixIO
import Synchronization

/// Finds the local entries that a stored tree lacks, and decides which of them are spared.
///
/// Spared are entries that the selection omits, the user's own dotfiles unless `includesHidden`,
/// partial outputs, the client's own directories, and sockets, FIFOs and devices.
struct ExtraEntries: Sendable {
    struct Found {
        let path: [[UInt8]]
        let isDirectory: Bool
        /// Whether a directory has spared entries, and so cannot be removed.
        let isKept: Bool
    }

    /// The directories that stay because of their dotfiles.
    final class KeptDirectories: Sendable {
        private static let namedCount = 5

        /// A lock, because entries are visited concurrently.
        private let found = Mutex<(first: [String], count: Int)>(([], 0))

        var warning: String? {
            let (first, count) = found.withLock { $0 }
            guard count > 0 else { return nil }
            let rest = count > first.count ? " and \(count - first.count) more" : ""
            return "warning: the version lacks \(first.joined(separator: ", "))\(rest), where "
                + "dotfiles remain that are new, changed or of unknown origin; add --hidden to delete "
                + "those too"
        }

        fileprivate func add(_ path: [[UInt8]]) {
            found.withLock {
                $0 = (
                    Array(
                        ($0.first + ["\(RawPath(names: path))/"]).sorted().prefix(Self.namedCount)),
                    $0.count + 1
                )
            }
        }
    }

    let keptDirectories = KeptDirectories()
    private let selection: EntrySelection
    private let dotfiles: SavedDotfiles?
    private let includesHidden: Bool
    private let clientDirectories: [FileStatus]
    /// Sees each partial output, and may remove it.
    private let onPartial: @Sendable ([UInt8], Directory) throws -> Void

    init(
        _ traversal: TreeTraversal, includesHidden: Bool,
        onPartial: @escaping @Sendable ([UInt8], Directory) throws -> Void
    ) {
        selection = traversal.selection
        dotfiles = traversal.dotfiles
        self.includesHidden = includesHidden
        self.onPartial = onPartial
        // A directory that cannot be examined cannot be entered either.
        clientDirectories = [ClientDirectory.cache, ClientDirectory.state].compactMap { path in
            path.flatMap { try? Directory($0).file.loadStatus() }
        }
    }

    /// Reports an entry and what is below it, children before their directory.
    ///
    /// - Parameter scope: That of `parent`.
    /// - Returns: Whether anything is spared.
    @discardableResult
    func visit(
        _ path: [[UInt8]], in parent: Directory, _ scope: EntrySelection.Scope,
        _ report: (Found) throws -> Void
    ) throws -> Bool {
        guard let name = path.last else { return true }
        if PartialName.isPartial(name) {
            try onPartial(name, parent)
            return try parent.loadStatus(name) != nil
        }
        if try isSparedDotfile(path, in: parent) { return true }
        return try visitAnyName(path, in: parent, scope, report)
    }

    /// Reports all of a directory with entries, which a stored file is to replace.
    ///
    /// - Throws: `DirectoryInTheWay` if it cannot be removed completely.
    func clear(
        _ path: [[UInt8]], in parent: CopyDirectory, deletes: Bool, _ report: (Found) throws -> Void
    ) throws {
        // Nothing in it is reported unless all of it can be removed.
        guard deletes, try !visitAnyName(path, in: parent.directory, parent.scope, { _ in }) else {
            throw DirectoryInTheWay(path: parent.directory.shown(path.last ?? []))
        }
        try visitAnyName(path, in: parent.directory, parent.scope, report)
    }

    /// Like `visit`, for a name that the stored tree has with another type.
    @discardableResult
    func visitAnyName(
        _ path: [[UInt8]], in parent: Directory, _ scope: EntrySelection.Scope,
        _ report: (Found) throws -> Void
    ) throws -> Bool {
        guard let name = path.last, let status = try parent.loadStatus(name) else { return false }
        let isDirectory = status.kind == .directory
        let choice = selection.choice(
            for: name, mayBeDirectory: isDirectory, in: Array(path.dropLast()), scope)
        guard choice.takes(isDirectory: isDirectory) else {
            selection.noteSkipped(path, mayBeDirectory: isDirectory)
            return true
        }
        guard status.kind != .other,
            !clientDirectories.contains(where: {
                ($0.device, $0.inode) == (status.device, status.inode)
            })
        else { return true }
        var isKept = false
        if isDirectory {
            let directory = try parent.openDirectory(name)
            var hasDotfile = false
            try ListedNames(in: directory).forEachUnclaimed { inner in
                if try isSparedDotfile(path + [inner], in: directory) { hasDotfile = true }
                if try visit(path + [inner], in: directory, choice.directoryScope, report) {
                    isKept = true
                }
            }
            if choice.directoryScope == .searched { return true }
            if hasDotfile { keptDirectories.add(path) }
        }
        try report(Found(path: path, isDirectory: isDirectory, isKept: isKept))
        return isKept
    }

    private func isSparedDotfile(_ path: [[UInt8]], in parent: Directory) throws -> Bool {
        guard !includesHidden, let name = path.last, SavedDotfiles.isDotfile(name),
            !PartialName.isPartial(name)
        else { return false }
        return try dotfiles?.contains(path, in: parent) != true
    }
}
