import Chunker
import DatasetEditing
import ImportPipeline
import Importer
import NIOCore
import ShardStorage

import protocol ImportPipeline.BlockSink

extension LayerBuilder {
    /// Chunks and hashes one file into the layer.
    ///
    /// - Parameters:
    ///   - aligned: Stored files whose leaves begin the new one. They were imported with the same
    ///     fixed-size chunker, and the layer holds them.
    ///   - content: Passes the remaining bytes to its argument.
    package func importFile(
        options: ImportOptions, metadata: EntryMetadata = .none, slabs: SlabPool,
        startingWith aligned: [FileSource] = [],
        content: ((ByteBuffer) async throws -> Void) async throws -> Void
    ) async throws -> TreeEntry {
        let chunkByteCount = if case .size(let count) = options.chunker.kind { count } else { 0 }
        return try await ImportPipeline.importFile(
            into: self, options: options, metadata: metadata, storage: peer.storage, slabs: slabs
        ) { pipeline in
            for source in aligned {
                let leaves = try await source.leaves(chunkByteCount: chunkByteCount)
                try await take(leaves.map(\.cid), from: source.content, copyingShardsUpTo: 0)
                for leaf in leaves {
                    try await pipeline.replay(.leaf(leaf.cid, chunkByteCount: leaf.byteCount))
                }
            }
            try await content { try await pipeline.append(piece: $0) }
        }
    }
}

extension ImportPipeline {
    /// Chunks and hashes the one file whose content `fill` hands in.
    package static func importFile(
        into sink: any BlockSink, options: ImportOptions, metadata: EntryMetadata = .none,
        storage: LocalStorage, slabs: SlabPool, fill: (ImportPipeline) async throws -> Void
    ) async throws -> TreeEntry {
        var options = options
        options.wrap = false
        let pipeline = try ImportPipeline(
            options: options, sink: sink, scratch: storage.scratch, workers: storage.hashers,
            slabs: slabs)
        do {
            try await pipeline.replay(
                .beginFile(ImportPath(components: [Array("file".utf8)]), metadata))
            try await fill(pipeline)
            try pipeline.endFile()
            return TreeEntry(try await pipeline.finish())
        } catch {
            await pipeline.abandon()
            throw error
        }
    }

    /// Adds any number of bytes to the open file.
    package func append(piece: ByteBuffer) async throws {
        var rest = piece
        while let run = rest.readSlice(
            length: max(1, min(rest.readableBytes, Self.maximumRunByteCount)))
        {
            try await prepare()
            try run.withUnsafeReadableBytes { try append($0) }
        }
    }
}
