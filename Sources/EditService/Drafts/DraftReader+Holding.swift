import ClusterCore
import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

extension DraftReader {
    /// Keeps the blocks of a draft write on all peers while `body` runs, even if a merge, a commit
    /// or a discard drops the write. That takes an open upload, and therefore two commands.
    ///
    /// - Parameter body: Receives a reader of the write, or `nil` if it cannot be held, as in a
    ///   read-only cluster. The read then depends on the draft not changing.
    package func holding<Value>(
        _ write: UploadID, _ body: (DatasetReader?) async throws -> Value
    ) async throws -> Value {
        let options = try UploadOptions(reading: write, on: peer.id)
        let layer = LayerBuilder(
            CommitMachine.Plan(upload: .random(), options: options), peer: peer, reader: blocks)
        do {
            try await layer.open()
        } catch {
            try Task.checkCancellation()
            peer.log.info("cannot hold a draft write for a read", metadata: ["error": "\(error)"])
            return try await body(nil)
        }
        do {
            let value = try await body(layer.heldReader(root: .emptyInline))
            await layer.abort(reason: "the read is complete")
            return value
        } catch {
            await layer.abort(reason: "\(error)")
            throw error
        }
    }
}

extension DraftView {
    /// The write that has stored a file; `nil` for a file of the underlying version.
    ///
    /// - Parameter writes: One for each run.
    package func write(ofFileAt path: EditPath, among writes: [UploadID]) async throws -> UploadID?
    {
        for (run, write) in zip(runs.reversed(), writes.reversed()) {
            if case .put = try await reader.change(at: path, inRun: run)?.action { return write }
        }
        return nil
    }
}
