import ClusterCore
import EditService
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import ShardPlanner

/// Keeps the blocks of a short form with a target in memory. They then share a shard with the new
/// directory nodes, or with concurrent writes to the draft.
final class SmallEditSession: ImportSession {
    private let target: UploadEdit
    private let payload: PayloadWriter
    private let report: (ImportedEntry, [PeerID]) throws -> Void
    private var fileCount = 0

    init(
        _ edit: UploadEdit, payload: PayloadWriter,
        report: @escaping (ImportedEntry, [PeerID]) throws -> Void
    ) {
        target = edit
        self.payload = payload
        self.report = report
    }

    var edit: UploadEdit? { target }
    var abortError: CommitError? { nil }

    func put(_ cid: CID, _ block: BlockBytes) async throws { try await payload.put(cid, block) }

    func entryDone(_ entry: ImportedEntry) throws {
        if entry.kind == .file { fileCount += 1 }
        try report(entry, [])
    }

    func commit(_ content: any UploadContent, expecting root: CID?) async throws -> UploadResult {
        let entry = try await content.finish()
        try entry.cid.checkIsExpected(root)
        let result = try await target.put(
            entry, of: content, fileCount: fileCount, from: payload.finish(root: entry.cid))
        await payload.complete()
        return result
    }

    func abort(reason: String) async { await payload.abort(reason: reason) }
}
