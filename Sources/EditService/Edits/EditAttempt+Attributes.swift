import ClusterCore
import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

extension EditAttempt {
    /// Commits an attempt with the attributes of its version.
    ///
    /// - Parameters:
    ///   - sealed: `nil` if the layer is small, and the commit seals it.
    ///   - blocks: Has the payload and the runs of the draft that is committed.
    func commit(
        _ content: CommitMachine.Content, of sealed: SealedUpload?, in builder: LayerBuilder,
        over held: DatasetReader, reading blocks: OverlaidBlocks
    ) async throws {
        try await editor.publisher.publish(self, reading: editor.tree(blocks)) {
            try await newVersion(
                with: content, of: sealed, in: builder, over: held, reading: blocks)
        } propose: { permit in
            guard sealed == nil else {
                return try await builder.writer.commit(content, with: permit)
            }
            try await builder.writer.sealAndCommit(content, with: permit)
        }
    }

    private func newVersion(
        with content: CommitMachine.Content, of sealed: SealedUpload?, in builder: LayerBuilder,
        over held: DatasetReader, reading blocks: OverlaidBlocks
    ) async throws -> NewVersion? {
        let (isRepeated, previous) = try await editor.peer.driver.read { [basis] state in
            (
                state.repeatedClaim(on: content.root, by: basis.options) != nil,
                basis.version.map { state.claim($0.id) ?? $0 }
            )
        }
        let copy = copy(in: previous)
        guard !isRepeated || copy != nil || !runs.isEmpty else { return nil }
        var attempted = destination
        attempted.options = basis.options
        var stored = held
        if let sealed {
            stored = try await builder.heldReader(
                root: content.root, including: absorbed + [sealed])
        }
        var version = NewVersion(root: content.root, in: stored, after: previous, to: attempted)
        version.nodes = builder.nodes.merging(blocks.memory) { node, _ in node }
        (version.copy, version.isAmendment) = (copy, isRepeated)
        let tree = editor.tree(blocks)
        if !runs.isEmpty { version.committed = { edit.selection(tree.changes(inRuns: runs)) } }
        return version
    }

    private func copy(in previous: Claim?) -> NewVersion.Copy? {
        guard case .move(let from, let to) = edit.operation else { return edit.copy }
        guard let previous, from != to else { return nil }
        return NewVersion.Copy(version: previous, isCurrent: true, from: from, to: to)
    }
}
