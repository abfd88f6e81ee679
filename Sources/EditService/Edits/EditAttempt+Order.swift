import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// Lets the newer of two writes to a path win (RFC 0058).
extension EditAttempt {
    /// Refuses a commit or a conditional put that would replace later changes of the versions.
    func checkNotOvertaken(reading tree: TreeReader) async throws {
        if let version = edit.terms.seenVersion {
            try await checkUnchanged(since: version, reading: tree)
        }
        guard case .commit = edit.operation, destination.draft != DraftID.objects,
            let newest = basis.base?.root
        else { return }
        var changes = edit.selection(tree.changes(inRuns: runs))
        var draft = destination.draft
        let known: PathWalker?
        switch edit.commitBasis {
        case .anything, .version(newest): return
        case .eachWrite:
            guard basis.lastCommit?.root != newest else { return }
            known = try await walker(ofStored: basis.lastCommit?.root)
        case .version(let root):
            known = try await walker(ofStored: root)
            let empty = try await PathWalker(root: nil, reader: tree)
            changes = (known ?? empty).recordingBases(of: changes)
            draft = nil
        }
        let paths = try await PathWalker(root: newest, reader: tree)
            .paths(overtaking: changes, since: known)
        guard paths.isEmpty else {
            throw WriteConflict.overtaken(paths, dataset: basis.options.name, draft: draft)
        }
    }

    /// Refuses an edit that uncommitted S3 objects would hide.
    func checkNotHidden(reading tree: TreeReader) async throws {
        guard destination.draft != DraftID.objects else { return }
        try await editor.drafts.reader.checkNoObjectHidesWrite(with: basis.options) { view in
            try await view.paths(hiding: writtenChanges(reading: tree), reading: tree)
        }
    }

    /// A version that is no longer stored counts as empty, so the put may then replace nothing.
    private func checkUnchanged(since number: Int, reading tree: TreeReader) async throws {
        guard case .put(let entry, let path) = edit.operation, let newest = basis.base?.root,
            let current = basis.version?.version, current.number != number
        else { return }
        let root = try await editor.peer.driver.read {
            $0.version(.number(number), of: current.dataset, in: .pinnedOrRemoved)?.root
        }
        let known = try await walker(ofStored: root)
        let empty = try await PathWalker(root: nil, reader: tree)
        let changes = (known ?? empty).recordingBases(of: tree.flatten(entry, at: path, time: 0))
        let paths = try await PathWalker(root: newest, reader: tree)
            .paths(overtaking: changes, since: known)
        guard paths.isEmpty else {
            throw DatasetEditError.changedSince(dataset: destination.name, version: number, paths)
        }
    }

    private func writtenChanges(reading tree: TreeReader) async throws -> any ChangeSource {
        switch edit.operation {
        case .put(let entry, let path), .duplicate(let entry, _, let path):
            return ChangeBatch([PathChange(path, .put(entry))]).source
        case .remove(let paths): return ChangeBatch(paths.map { PathChange($0, .remove) }).source
        case .move(let from, let to):
            guard from != to, let root = basis.base?.root,
                let entry = try await tree.entry(at: from, in: root)
            else { return ChangeBatch().source }
            return ChangeBatch([PathChange(from, .remove), PathChange(to, .put(entry))]).source
        case .commit: return edit.selection(tree.changes(inRuns: runs))
        }
    }

    /// - Returns: `nil` if the root is no longer stored, or is lost.
    private func walker(ofStored root: CID?) async throws -> PathWalker? {
        guard let root, try await editor.peer.driver.read({ $0.storedRoot(root) != nil }) else {
            return nil
        }
        let content = try await editor.reader.open(root) { state in
            state.storedRoot(root).map { state.indexedLayers(of: $0.upload) } ?? []
        }
        let tree = editor.drafts.reader.tree(content)
        do {
            return try await PathWalker(root: root, reader: tree)
        } catch  where tree.isLoss(error) {
            return nil
        }
    }
}
