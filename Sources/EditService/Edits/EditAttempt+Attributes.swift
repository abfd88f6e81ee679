import ClusterCore
import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

extension EditAttempt {
    /// Commits a sealed attempt with the attributes of its version.
    ///
    /// - Parameter tree: Reads the runs of the draft that is committed.
    func commit(
        _ content: CommitMachine.Content, of sealed: SealedUpload, in builder: LayerBuilder,
        reading tree: TreeReader
    ) async throws {
        let (isRepeated, previous) = try await editor.peer.driver.read { [basis] state in
            (
                state.repeatedClaim(on: content.root, by: basis.options) != nil,
                basis.version.map { state.claim($0.id) ?? $0 }
            )
        }
        let copy = copy(in: previous)
        guard !isRepeated || copy != nil || !runs.isEmpty else {
            return try await builder.writer.commit(content)
        }
        var attempted = destination
        attempted.options = basis.options
        var version = NewVersion(
            root: content.root,
            in: try await builder.heldReader(root: content.root, including: absorbed + [sealed]),
            after: previous, to: attempted)
        (version.nodes, version.copy, version.isAmendment) = (builder.nodes, copy, isRepeated)
        if !runs.isEmpty { version.committed = { edit.selection(tree.changes(inRuns: runs)) } }
        try await editor.drafts.reader.attributes.adding(version) { change in
            var content = content
            content.attributes = change
            try await builder.writer.commit(content)
        }
    }

    private func copy(in previous: Claim?) -> NewVersion.Copy? {
        guard case .move(let from, let to) = edit.operation else { return edit.copy }
        guard let previous, from != to else { return nil }
        return NewVersion.Copy(version: previous, isCurrent: true, from: from, to: to)
    }
}
