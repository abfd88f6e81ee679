import ClusterCore
import DatasetIndex
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Pins the additional roots of a CAR. Each is an empty partial CAR with the open upload as its base.
///
/// This precedes the upload's own commit, so a completed upload has pinned all of its roots and a
/// resumed one pins them again.
struct SiblingPins {
    let plan: CommitMachine.Plan
    let shards: [CID]
    let index: IndexReader
    let peer: CommitEnvironment
    let reader: BlockReader
    let log: Logger

    func pin(_ root: CID) async throws -> UploadResult {
        let selection = BaseSelection(
            root: root.description, layout: plan.upload.description, excludedShards: [],
            isComplete: true)
        let base = try UploadBase(
            selection, layout: plan.upload, reusable: shards, index: index, reader: reader.shards)
        let session = UploadSession(
            siblingPlan(), in: peer, reader: reader, base: base, isIndexed: true,
            totals: AddParameters().totals, log: log)
        let content = RawArchiveContent(
            archive: ArchiveImport(sink: session, storage: peer.storage))
        try await session.open()
        do {
            try await content.take(ByteBuffer(bytes: CARWriter.archive(roots: [root], blocks: [])))
            return try await session.commit(content, expecting: nil)
        } catch {
            await session.abort(reason: "\(error)")
            throw error
        }
    }

    /// The plan has no quota, because the upload's shards have been checked against it.
    private func siblingPlan() -> CommitMachine.Plan {
        var options = plan.options
        options.base = plan.upload
        options.expectedByteCount = nil
        // Pins with one name are versions of a dataset, and pruning would remove all but one.
        options.name = ""
        var sibling = CommitMachine.Plan(upload: .random(), options: options)
        sibling.intent = plan.intent
        return sibling
    }
}
