import ClusterCore
import DatasetIndex
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardReading

/// Prepares the additional roots of a CAR. Each is an empty partial CAR with the open upload as its
/// base, and is committed together with it.
///
/// Their uploads have no journal. A restart aborts them, and the resumed upload opens new ones.
struct SiblingPins {
    let plan: CommitMachine.Plan
    let index: IndexReader
    let peer: CommitEnvironment
    let reader: BlockReader
    let guards: UploadSession.Guards
    let log: Logger

    /// - Returns: The root's entry, and its upload, which the caller aborts unless `joint` commits.
    func prepare(_ root: CID, in joint: JointCommit) async throws -> (ImportedEntry, ShardedWriter)
    {
        let selection = BaseSelection(
            root: root.description, layout: plan.upload.description, excludedShards: [],
            isComplete: true)
        let layer = IndexedLayer(id: plan.upload, root: root)
        let base = UploadBase(
            selection, BaseSource(root: root, layout: plan.upload, layers: [layer]),
            index: reader.indexes.open(index, of: layer), driver: peer.driver, reader: reader)
        let session = UploadSession(
            siblingPlan(), in: peer, reader: reader, guards: guards, base: base, isIndexed: true,
            totals: AddParameters().totals, log: log)
        let content = RawArchiveContent(
            archive: ArchiveImport(
                sink: session, storage: peer.storage, slabs: SlabPool(spareCount: 0)))
        try await session.open()
        do {
            try await content.take(ByteBuffer(bytes: CARWriter.archive(roots: [root], blocks: [])))
            return try await session.prepareCommit(content, in: joint)
        } catch {
            await session.abort(reason: "\(error)")
            throw error
        }
    }

    /// The plan has no quota, because the first root's upload checks it after each further root.
    private func siblingPlan() -> CommitMachine.Plan {
        var options = plan.options
        (options.base, options.sources) = (plan.upload, [])
        options.expectedByteCount = nil
        // Pins with one name are versions of a dataset, and pruning would remove all but one.
        options.name = ""
        if let first = options.request {
            options.request = ClaimRequest()
            options.request?.author = first.author
        }
        var sibling = CommitMachine.Plan(upload: .random(), options: options)
        sibling.intent = plan.intent
        return sibling
    }
}
