import Chunker
import DatasetEditing
import EditService
import ImportPipeline
import Importer
import IngestServer
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import UploadService

import protocol ImportPipeline.BlockSink

/// Turns content into a file with a dataset's CID options, and writes it to a draft.
///
/// Nothing is stored if the content or the plan of the write throws. `DraftBatch` lists the further
/// steps and their costs.
struct FileImporter: Sendable {
    typealias Sink = (ByteBuffer) async throws -> Void

    /// Clients send many parts concurrently and give up after a few refusals, so a request waits.
    private static let slotTimeout = Duration.seconds(45)
    private static let holderAttemptLimit = 8

    let store: BucketStore
    let destination: EditDestination
    let token: TokenRecord?

    var cidOptions: String? { destination.options.request?.cidOptions }

    /// Repeats `body` if a merge or a commit replaced one of its holders before it could hold them.
    static func retryingLostHolders<Value>(
        _ body: () async throws -> Value, refresh: () async throws -> Void
    ) async throws -> Value {
        for _ in 1..<holderAttemptLimit {
            do {
                return try await body()
            } catch let refused as CommandRefused {
                guard case .baseUnavailable = refused.refusal else { throw refused }
                try await refresh()
            }
        }
        return try await body()
    }

    /// - Parameters:
    ///   - byteCount: `nil` if it is not known in advance.
    ///   - content: Passes the bytes to its argument.
    ///   - changes: Gets the file and the result of `content`.
    func importFile<Summary>(
        byteCount: Int?, content: (Sink) async throws -> Summary,
        changes: (TreeEntry, Summary) throws -> DraftRequest.Changes
    ) async throws -> (file: TreeEntry, summary: Summary) {
        if let byteCount, try isSmall(byteCount) {
            return try await withSmallBody(byteCount: byteCount, content: content) {
                bytes, summary in
                (try await write(small: &bytes) { try changes($0, summary) }, summary)
            }
        }
        let slot = try await takeSlot()
        defer { withExtendedLifetime(slot) {} }
        // An object's conditions can depend on the view, so only a part skips the draft's queue.
        if let byteCount, destination.draft.flatMap(MultipartUpload.id(ofDraft:)) != nil {
            return try await writeParts(expecting: byteCount) { layer in
                let imported = try await runPipeline(into: layer, content)
                return (try changes(imported.file, imported.summary), imported)
            }
        }
        return try await withLayer(expecting: byteCount, holding: []) { layer in
            let (file, summary) = try await runPipeline(into: layer, content)
            try await write(changes(file, summary), of: file, from: layer)
            return (file, summary)
        }
    }

    /// Whether a file of this size is imported in memory, and shares the batch of its draft.
    func isSmall(_ byteCount: Int) throws -> Bool {
        SmallFile.canHold(byteCount: byteCount, options: try destination.importOptions())
    }

    /// Collects a small body, which counts against the `BodyBudget` until `use` returns.
    func withSmallBody<Summary, Value>(
        byteCount: Int, content: (Sink) async throws -> Summary,
        use: (inout ByteBuffer, Summary) async throws -> Value
    ) async throws -> Value {
        try await BodyBudget.shared.withMemory(byteCount: byteCount, for: token?.owner) {
            var bytes = ByteBuffer()
            let summary = try await content { bytes.setOrWriteImmutableBuffer($0) }
            return try await use(&bytes, summary)
        }
    }

    /// - Parameter bytes: Is emptied as soon as the blocks exist.
    func write(
        small bytes: inout ByteBuffer, if precondition: DraftRequest.Precondition? = nil,
        changes: (TreeEntry) throws -> DraftRequest.Changes
    ) async throws -> TreeEntry {
        let (options, scratch) = (try destination.importOptions(), store.maker.peer.storage.scratch)
        let small = try bytes.withUnsafeReadableBytes {
            try SmallFile($0, options: options, scratch: scratch)
        }
        bytes = ByteBuffer()
        let file = TreeEntry(small.entry)
        var request = DraftRequest(try changes(file), payload: small.payload)
        request.precondition = precondition
        try await store.drafts.writer.write(request, to: destination)
        return file
    }

    /// Writes the parts that `body` imports, in the upload that has their blocks. The caller holds a
    /// slot.
    func writeParts<Value>(
        expecting byteCount: Int,
        _ body: (LayerBuilder) async throws -> (DraftRequest.Changes, Value)
    ) async throws -> Value {
        try await withLayer(expecting: byteCount, holding: []) { layer in
            let (changes, value) = try await body(layer)
            try await store.drafts.writer.write(changes, completing: layer, to: destination)
            return value
        }
    }

    /// Writes the concatenation of stored files. Those that were imported with the destination's
    /// options keep their blocks for as long as they end on chunk boundaries.
    ///
    /// - Parameters:
    ///   - reusableCount: How many of the first files were imported with those options.
    ///   - holders: The layouts and draft writes that have the files.
    func concatenate(
        _ files: [TreeEntry], reusableCount: Int, holders: [UploadID],
        changes: (TreeEntry) -> DraftRequest.Changes
    ) async throws -> TreeEntry {
        let aligned = try alignedCount(of: files, reusableCount: reusableCount)
        let rechunked = files.dropFirst(aligned).reduce(0) { $0 + Int(clamping: $1.fileByteCount) }
        let slot = try await takeSlot()
        defer { withExtendedLifetime(slot) {} }
        return try await withLayer(
            expecting: rechunked + 1, holding: holders, storesBlocks: files.count > 1
        ) { layer in
            let held = try await layer.heldReader(root: files[0].cid)
            var file = files[0]
            if files.count == 1, aligned == 1 {
                try await layer.take(
                    file.cid, from: held, copyingShardsUpTo: Payload.memoryByteLimit)
            } else {
                let sources = files.map { FileSource(file: $0, content: held) }
                file = try await layer.importFile(
                    options: destination.importOptions(), slabs: store.services.slabs,
                    startingWith: Array(sources.prefix(aligned))
                ) { sink in
                    for source in sources.dropFirst(aligned) {
                        try await source.read(0..<source.byteCount, into: sink)
                    }
                }
            }
            try await write(changes(file), of: file, from: layer)
            return file
        }
    }

    /// How many of the first files contribute their leaves as they are.
    func alignedCount(of files: [TreeEntry], reusableCount: Int) throws -> Int {
        guard files.count > 1 else { return reusableCount }
        guard let chunk = try fixedChunkByteCount() else { return 0 }
        // The only leaf of a file is its root, which can differ from other leaves.
        return files.prefix(reusableCount).enumerated().prefix { index, file in
            file.fileByteCount > chunk
                && (file.fileByteCount % UInt64(chunk) == 0 || index == files.count - 1)
        }.count
    }

    private func fixedChunkByteCount() throws -> Int? {
        if case .size(let count) = try destination.importOptions().chunker.kind {
            count
        } else {
            nil
        }
    }

    private func write(
        _ changes: DraftRequest.Changes, of file: TreeEntry, from layer: LayerBuilder
    )
        async throws
    {
        let payload = try await layer.payload(root: file.cid)
        try await store.drafts.writer.write(
            DraftRequest(changes, payload: payload), to: destination)
    }

    /// Ends the layer's upload according to the outcome of `body`. The caller holds a slot.
    ///
    /// - Parameters:
    ///   - holders: Empty if all blocks are new.
    ///   - storesBlocks: The layer is certain to have a new block.
    private func withLayer<Value>(
        expecting byteCount: Int?, holding holders: [UploadID], storesBlocks: Bool = true,
        _ body: (LayerBuilder) async throws -> Value
    ) async throws -> Value {
        var own = destination
        (own.options.expectedByteCount, own.options.sources) = (byteCount, holders)
        var plan = own.plan()
        let layer: LayerBuilder
        if byteCount != nil, holders.isEmpty {
            // Space and quota are checked before the client sends the body.
            layer = try await store.drafts.writer.spares.openLayer(plan)
        } else {
            plan.reservesOnOpening = storesBlocks
            layer = LayerBuilder(
                plan, peer: store.maker.peer, reader: store.services.reader, buffers: true)
        }
        return try await layer.ending { try await body(layer) }
    }

    func takeSlot() async throws -> UploadSlot {
        let owner = try await store.maker.owners.shareHolder(token?.owner, author: token?.id)
        let deadline = ContinuousClock.now + Self.slotTimeout
        return try await store.services.slots.take(owner: owner) { .now < deadline }
    }

    /// - Parameter whenReceived: Is called after `content`, before the last blocks are hashed.
    func runPipeline<Summary>(
        into sink: any BlockSink, _ content: (Sink) async throws -> Summary,
        whenReceived: () -> Void = {}
    ) async throws -> (file: TreeEntry, summary: Summary) {
        var summary: Summary?
        let file = try await ImportPipeline.importFile(
            into: sink, options: destination.importOptions(), storage: store.maker.peer.storage,
            slabs: store.services.slabs
        ) { pipeline in
            summary = try await content { try await pipeline.append(piece: $0) }
            whenReceived()
        }
        guard let summary else { preconditionFailure("the content has been read") }
        return (file, summary)
    }
}

extension ByteBuffer {
    /// Avoids a copy for content that arrives in one piece.
    fileprivate mutating func setOrWriteImmutableBuffer(_ piece: ByteBuffer) {
        if readableBytes == 0 { self = piece } else { writeImmutableBuffer(piece) }
    }
}
