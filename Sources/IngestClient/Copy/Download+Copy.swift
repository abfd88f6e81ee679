import FileImport
import Importer
import PosixIO

/// What an update does with local entries that the version lacks.
package struct UpdateSettings: Sendable {
    package var deletes = false
    /// Whether the user's own dotfiles are deleted too.
    package var includesHidden = false

    package init(deletes: Bool = false, includesHidden: Bool = false) {
        self.deletes = deletes
        self.includesHidden = includesHidden
    }
}

extension Download {
    /// Lists the paths at which a local file or directory differs.
    package func compare(with local: Destination, includesHidden: Bool) async throws
        -> CopyDifferences
    {
        try await list(local, includesHidden: includesHidden, for: .comparison).differences
    }

    /// Lists what `update` would change.
    package func planUpdate(
        of destination: Destination, _ update: UpdateSettings, mayDelete: () -> Bool = { true }
    ) async throws
        -> CopyDifferences
    {
        let listing = try await list(
            destination, includesHidden: update.includesHidden,
            for: .update(deletes: update.deletes))
        if finishes(update, mayDelete) {
            if let warning = listing.extras.keptDirectories.warning { notify(warning) }
        } else {
            notify("warning: nothing would be deleted, because not every path can be saved")
            listing.differences.omitFinalChanges()
        }
        return listing.differences
    }

    /// Makes the destination equal to the stored file or directory.
    ///
    /// - Parameter mayDelete: Called after everything else is saved.
    /// - Returns: The number of deleted entries; `nil` if deletion was left out.
    package func update(
        _ destination: Destination, _ settings: UpdateSettings, mayDelete: () -> Bool = { true }
    ) async throws -> Int? {
        if item.node.isDirectory, destination.existingDirectory == nil {
            if try await create(destination) { return 0 }
            let created = try Destination(destination.path, defaultName: destination.name)
            return try await self.update(created, settings, mayDelete: mayDelete)
        }
        let root =
            try item.node.isDirectory
            ? ResumedDirectories(root: destination.parent, stored: item.metadata) : nil
        var records: CopyRecords?
        var deletedCount: Int?
        do {
            let turn = try await UpdateTurn(
                of: root == nil ? destination.name : nil, in: destination.parent,
                shownAs: savedPath(destination), notify: notify)
            try await withCleanup(turn.end) {
                // Only now, because the previous update may have saved dotfiles.
                let traversal = try makeTraversal(for: destination)
                records = traversal.records
                deletedCount = try await change(destination, traversal, settings, turn, mayDelete)
            }
        } catch {
            root?.abandon(notify: notify)
            await records?.save(stamping: destination.parent, streams, isComplete: false)
            throw error
        }
        if root == nil { PartialName.removeAbandoned(in: destination.parent, notify: notify) }
        try root?.finish(streams.copySync)
        try await streams.onDisk { try streams.copySync.flush() }
        await records?.save(
            stamping: destination.parent, streams,
            isComplete: omissions.isEmpty && self.settings.selection.included.isEmpty)
        return deletedCount
    }

    /// The part of `update` that needs its turn.
    private func change(
        _ destination: Destination, _ traversal: TreeTraversal, _ settings: UpdateSettings,
        _ turn: UpdateTurn, _ mayDelete: () -> Bool
    ) async throws -> Int? {
        var isComplete = false
        defer { traversal.dotfiles?.save(isComplete: isComplete) }
        let update = CopyUpdate(
            makeRestorer(traversal), deletes: settings.deletes,
            includesHidden: settings.includesHidden)
        try await compare(destination, traversal, update)
        try turn.check()
        guard finishes(settings, mayDelete) else { return nil }
        let deletedCount = try await update.finish(in: destination.parent)
        isComplete =
            settings.deletes && omissions.isEmpty && traversal.selection.rootScope == .complete
        return deletedCount
    }

    /// Whether an update makes its final changes, once all entries have been visited.
    private func finishes(_ settings: UpdateSettings, _ mayDelete: () -> Bool) -> Bool {
        !settings.deletes || omissions.isEmpty && mayDelete()
    }

    /// - Returns: `false` if another update has created the directory meanwhile.
    private func create(_ destination: Destination) async throws -> Bool {
        let turn = try await UpdateTurn(
            of: destination.name, in: destination.parent, shownAs: destination.path, notify: notify)
        return try await withCleanup(turn.end) {
            if try destination.parent.loadStatus(destination.name)?.kind == .directory {
                return false
            }
            _ = try await save(to: destination)
            return true
        }
    }

    private func list(
        _ local: Destination, includesHidden: Bool, for purpose: DifferenceListing.Purpose
    ) async throws -> DifferenceListing {
        let traversal = try makeTraversal(for: local, isReadOnly: true)
        let listing = DifferenceListing(
            traversal, omissions, includesHidden: includesHidden, for: purpose)
        if item.node.isDirectory, local.existingDirectory == nil {
            try local.parent.checkIsFree(local.name)
            try await listing.listEntries(of: item, at: [], traversal.selection.rootScope)
            return listing
        }
        // The records of files that differ stay, because the copy may be of another version.
        try await withCleanup {
            await traversal.records?.save(stamping: local.parent, streams, isComplete: false)
        } after: {
            try await compare(local, traversal, listing)
        }
        return listing
    }

    private func compare(
        _ destination: Destination, _ traversal: TreeTraversal, _ handler: any DifferenceHandler
    ) async throws {
        let comparison = TreeComparison(
            traversal: traversal, omissions: omissions, handler: handler)
        let isDirectory = item.node.isDirectory
        let root = CopyDirectory(
            directory: destination.parent, path: [],
            scope: isDirectory ? traversal.selection.rootScope : .complete, stored: .none)
        if isDirectory { return try await comparison.compare(item, with: root) }
        let link = DirectoryEntry(
            name: destination.name, cid: item.cid, tsize: UInt64(item.cumulativeByteCount))
        let choice = traversal.selection.choice(
            for: link.name, mayBeDirectory: false, in: [], .complete)
        try await comparison.compare(
            TreeTraversal.Entry(link: link, path: [link.name], choice: choice), isListed: true,
            in: root)
    }
}
