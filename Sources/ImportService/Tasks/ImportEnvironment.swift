import DatasetEditing
import EditService
import ImportPipeline
import IngestAPI
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import UploadService

/// What a peer needs to start imports and to work on them.
struct ImportEnvironment: Sendable {
    let maker: UploadMaker
    let reader: BlockReader
    let slabs: SlabPool
    let settings: ImportSettings
    let limits = RequestLimits()

    var driver: any ReplicatedState { maker.peer.driver }
    var drafts: DraftReader { maker.editor.drafts.reader }

    func perform(_ command: ImportCommand) async throws {
        try await driver.perform(.catalog(.importing(command)))
    }

    /// Where a token writes to an internal draft, with the dataset's current policy.
    func destination(_ parameters: AddParameters, draft: String, by token: TokenRecord?)
        async throws -> EditDestination
    {
        var write = parameters
        write.target?.draft = draft
        write.pin.expiry = nil
        (write.pin.version.message, write.pin.version.expectedVersion) = ("", nil)
        var destination = try await maker.destination(for: write, by: token)
        // No client knows these uploads.
        destination.options.request?.isUnlisted = true
        return destination
    }

    /// Opens an upload, and aborts it unless `body` completes it.
    func withLayer<Value>(
        _ id: UploadID, to destination: EditDestination,
        _ body: (LayerBuilder) async throws -> Value
    ) async throws -> Value {
        let layer = LayerBuilder(destination.plan(id), peer: maker.peer, reader: reader)
        try await layer.open()
        do {
            return try await body(layer)
        } catch {
            await layer.abort(reason: "\(error)")
            throw error
        }
    }
}

extension LayerBuilder {
    /// Seals the layer as a write that has this run.
    func sealWrite(of run: RunSummary) async throws -> DraftCommit {
        let sealed = try await seal(root: run.root)
        try await writer.checkQuota()
        return DraftCommit(
            upload: id, run: run.root, shardCount: sealed.shardCount, changeCount: run.changeCount,
            byteCount: run.fileByteCount)
    }
}
