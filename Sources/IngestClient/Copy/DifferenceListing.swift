import FileImport
import PosixIO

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
    private let extras: ExtraEntries
    private let purpose: Purpose

    init(
        _ traversal: TreeTraversal, _ omissions: OmissionLog, includesHidden: Bool,
        for purpose: Purpose
    ) {
        self.traversal = traversal
        self.omissions = omissions
        self.purpose = purpose
        extras = ExtraEntries(traversal.selection, includesHidden: includesHidden) { _, _ in }
    }

    func differs(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem?, local: FileStatus?,
        in parent: CopyDirectory
    ) async throws {
        guard let local else { return try await listMissing(entry) }
        let isDirectory = item?.node.isDirectory == true
        guard isDirectory || local.kind == .directory else {
            return try differences.add(.content, entry.path, isDirectory: false)
        }
        if entry.choice.directoryScope != .searched || !isDirectory {
            try await traversal.streams.onDisk { try listReplaced(entry, local, in: parent) }
        }
        try await listMissing(entry)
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
    func listEntries(of item: UnixFSItem, at path: [[UInt8]], _ scope: EntrySelection.Scope)
        async throws
    {
        let visit = TreeTraversal.Visit(path: path, scope: scope) { entry, _ in
            do {
                if !entry.choice.isSkipped { try await listMissing(entry) }
            } catch {
                try omissions.omit(entry.path, after: error)
            }
        } unreadable: {
            try omissions.omit(path, after: $0)
        }
        try await traversal.visit(item, nil, visit)
    }

    private func listMissing(_ entry: TreeTraversal.Entry) async throws {
        let directory = try await traversal.directory(entry)
        guard traversal.selection.take(entry, isDirectory: directory != nil) else { return }
        if directory == nil || entry.choice.directoryScope != .searched {
            try differences.add(.missing, entry.path, isDirectory: directory != nil)
        }
        if let directory {
            try await listEntries(of: directory, at: entry.path, entry.choice.directoryScope)
        }
    }

    /// Lists a local entry whose name the stored tree has with another type.
    private func listReplaced(
        _ entry: TreeTraversal.Entry, _ local: FileStatus, in parent: CopyDirectory
    )
        throws
    {
        if case .update(let deletes) = purpose, local.kind == .directory {
            if try parent.directory.openDirectory(entry.name).isEmpty {
                return try differences.add(.extra, entry.path, isDirectory: true)
            }
            return try extras.clear(entry.path, in: parent, deletes: deletes, list)
        }
        try extras.visitAnyName(entry.path, in: parent.directory, parent.scope, list)
    }

    private func list(_ found: ExtraEntries.Found) throws {
        if found.isKept, case .update = purpose { return }
        try differences.add(.extra, found.path, isDirectory: found.isDirectory)
    }
}
