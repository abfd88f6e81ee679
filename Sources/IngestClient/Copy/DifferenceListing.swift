import FileImport
import PosixIO
import Synchronization

/// Lists the differences of a copy, and changes nothing.
struct DifferenceListing: DifferenceHandler {
    enum Purpose {
        case comparison
        /// Lists what an update would change, and fails where that would fail.
        case update(deletes: Bool)
    }

    let differences = CopyDifferences()
    private let traversal: TreeTraversal
    private let omissions: OmissionLog
    let extras: ExtraEntries
    private let purpose: Purpose

    init(
        _ traversal: TreeTraversal, _ omissions: OmissionLog, includesHidden: Bool,
        for purpose: Purpose
    ) {
        self.traversal = traversal
        self.omissions = omissions
        self.purpose = purpose
        extras = ExtraEntries(traversal, includesHidden: includesHidden) { _, _ in }
    }

    func differs(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem?, local: FileStatus?,
        in parent: CopyDirectory
    ) async throws {
        guard let local else {
            try await listMissing(entry)
            return
        }
        if case .update = purpose { try parent.directory.checkIsReplaceable(entry.name, local) }
        if local.kind == .directory {
            let isFinal = try await traversal.streams.onDisk {
                try listReplacedDirectory(entry, in: parent)
            }
            return try differences.add(.missing, entry.path, isDirectory: false, isFinal: isFinal)
        }
        guard item?.node.isDirectory == true else {
            return try differences.add(.content, entry.path, isDirectory: false)
        }
        if try await listMissing(entry) {
            try differences.add(.extra, entry.path, isDirectory: false)
        }
    }

    func attributesDiffer(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, local: FileStatus,
        in parent: CopyDirectory
    ) throws {
        try differences.add(.attributes, entry.path, isDirectory: false)
    }

    func collides(_ entry: TreeTraversal.Entry, in parent: CopyDirectory) async throws {
        guard case .comparison = purpose else {
            throw NameCollision(path: RawPath(names: entry.path))
        }
        try await listMissing(entry)
    }

    func isExtra(_ name: [UInt8], in parent: CopyDirectory) throws {
        if case .update(deletes: false) = purpose { return }
        try extras.visit(parent.path + [name], in: parent.directory, parent.scope, list)
    }

    func inDirectory(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, local: FileStatus,
        in parent: CopyDirectory,
        _ compare: () async throws -> Void
    ) async throws {
        if !item.metadata.matches(local) {
            try differences.add(.attributes, entry.path, isDirectory: true)
        }
        try await compare()
    }

    /// Lists all selected entries of a directory as missing.
    ///
    /// - Returns: Whether it has any.
    @discardableResult
    func listEntries(of item: UnixFSItem, at path: [[UInt8]], _ scope: EntrySelection.Scope)
        async throws -> Bool
    {
        let hasEntries = Atomic(false)
        let visit = TreeTraversal.Visit(path: path, scope: scope) { entry, _ in
            do {
                if !entry.choice.isSkipped, try await listMissing(entry) {
                    hasEntries.store(true, ordering: .relaxed)
                }
            } catch {
                try omissions.omit(entry.path, after: error)
            }
        } unreadable: {
            try omissions.omit(path, after: $0)
        }
        try await traversal.visit(item, nil, visit)
        return hasEntries.load(ordering: .relaxed)
    }

    /// - Returns: Whether an update would create the entry.
    @discardableResult
    private func listMissing(_ entry: TreeTraversal.Entry) async throws -> Bool {
        let directory = try await traversal.directory(entry)
        guard traversal.selection.take(entry, isDirectory: directory != nil) else { return false }
        let isSelected = directory == nil || entry.choice.directoryScope != .searched
        if isSelected { try differences.add(.missing, entry.path, isDirectory: directory != nil) }
        guard let directory else { return true }
        return try await listEntries(of: directory, at: entry.path, entry.choice.directoryScope)
            || isSelected
    }

    /// Lists a local directory in the place of a stored file.
    ///
    /// - Returns: Whether the file has to wait for deletions.
    private func listReplacedDirectory(_ entry: TreeTraversal.Entry, in parent: CopyDirectory)
        throws -> Bool
    {
        guard case .update(let deletes) = purpose else {
            try extras.visitAnyName(entry.path, in: parent.directory, parent.scope, list)
            return false
        }
        if try parent.directory.openDirectory(entry.name).isEmpty {
            try differences.add(.extra, entry.path, isDirectory: true)
            return false
        }
        try extras.clear(entry.path, in: parent, deletes: deletes, list)
        return true
    }

    private func list(_ found: ExtraEntries.Found) throws {
        if found.isKept, case .update = purpose { return }
        try differences.add(.extra, found.path, isDirectory: found.isDirectory, isFinal: true)
    }
}
