import DatasetEditing
import Importer
import IngestAPI
import Multiformats
import Pinset

/// What clients learn before an edit or a commit. The state must be current.
extension DatasetEditor {
    /// Fails if an upload to this path would, whatever it contains.
    package func checkTarget(_ target: UploadTarget, in destination: EditDestination) async throws {
        let address = DraftAddress(destination.options, draft: destination.draft)
        try await drafts.reader.read(address, linearizable: false) { snapshot in
            let (path, view) = (try EditPath(target.path), snapshot.view.toleratingLoss)
            try await snapshot.view.checkDirectories(of: target.path)
            if target.isFile, snapshot.root != nil || snapshot.draft != nil,
                try await view.entry(at: path)?.kind == .directory
            {
                throw EditError.typeConflict(path, existing: .directory, needed: .file)
            }
            if let condition = target.condition { try await view.check(condition, at: path) }
        }
    }

    package func describe(_ location: DatasetLocation, in dataset: Dataset, draft: String?)
        async throws
        -> EditTargetDocument
    {
        let address = DraftAddress(draft ?? "", of: dataset)
        var document = try await drafts.reader.read(address, linearizable: false) { snapshot in
            try await snapshot.view.checkDirectories(
                of: DatasetPath(components: location.path.components))
            var document = EditTargetDocument(
                location, exists: snapshot.dataset?.isRemoved == false)
            if document.exists { document.id = dataset.id.rawValue }
            document.root = snapshot.root?.description
            document.version = snapshot.root == nil ? nil : snapshot.position.version
            if snapshot.root != nil || snapshot.draft != nil,
                let found = try await snapshot.view.toleratingLoss.entry(
                    at: EditPath(location.path))
            {
                document.entry = .init(type: .init(found.kind), cid: found.entry?.cid.description)
            }
            return document
        }
        let options = try await cidOptions(for: address)
        document.cidOptions = options.recorded ?? options.inferred
        document.areOptionsInferred = options.inferred != nil
        return document
    }

    /// A page of the differences between a draft and the newest version.
    package func changes(in address: DraftAddress, after cursor: String?, limit: Int) async throws
        -> DraftChangesPage
    {
        let after = try cursor.map(Self.path(ofCursor:))
        let found = try await drafts.reader.read(address, linearizable: false) { snapshot in
            guard snapshot.draft != nil else {
                throw DatasetEditError.noDraft(dataset: address.dataset, draft: address.name)
            }
            return try await snapshot.view.differences(after: after, limit: limit)
        }
        var page = DraftChangesPage()
        for difference in found {
            let kind: DraftChangesPage.Change.Kind =
                switch difference.status {
                case .added: .added
                case .changed: .changed
                case .removed: .removed
                }
            var change = DraftChangesPage.Change(
                kind, path: String(decoding: difference.path.joined, as: UTF8.self),
                type: .init(difference.kind))
            if kind != .removed, difference.kind != .directory, let entry = difference.entry {
                (change.cid, change.size) = (entry.cid.description, entry.fileByteCount)
            }
            if difference.isAmendment { change.isAmendment = true }
            page.changes.append(change)
        }
        if found.count >= limit, let last = found.last {
            let path = [UInt8(ascii: "/")] + last.path.joined
            page.next = path.withUnsafeBytes { Multibase.base32.encode($0) }
        }
        return page
    }

    private static func path(ofCursor text: String) throws -> EditPath {
        // The reason does not matter: a client only repeats cursors.
        guard let bytes = try? Multibase.decode(text), let path = try? EditPath(parsing: bytes)
        else {
            throw ParameterError.invalid(
                name: "after", value: text, expected: "the field next of the previous page")
        }
        return path
    }
}

extension EditPath {
    package init(_ path: DatasetPath) throws { try self.init(components: path.components) }
}

extension DraftView {
    /// Checks that all components before the last slash are directories or missing.
    fileprivate func checkDirectories(of path: DatasetPath) async throws {
        let target = try EditPath(path)
        let directory = path.endsInSlash ? target : target.parent ?? target
        try await check(ChangeBatch([PathChange(directory, .directory(nil))]).source)
    }
}

extension DirectoryPage.NodeType {
    package init(_ kind: EntryKind) {
        switch kind {
        case .file: self = .file
        case .directory: self = .directory
        case .symlink: self = .symlink
        }
    }
}
