import DatasetIndex
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Holds the uploads of a compaction, a merge or a removal of lost shards, and switches to them
/// with one command. Until then nothing else changes. One task uses it, and ends with `abort`.
package final class RewriteDriver {
    private let peer: CommitEnvironment
    /// The open uploads, newest first, because one may list the shards of an earlier one.
    private var writers: [ShardedWriter] = []

    init(_ peer: CommitEnvironment) { self.peer = peer }

    /// - Returns: `false` if a concurrent change has made the rewrite obsolete.
    package static func run(
        in peer: CommitEnvironment, _ body: (RewriteDriver) async throws -> Void
    ) async throws -> Bool {
        let driver = RewriteDriver(peer)
        do {
            try await body(driver)
        } catch {
            await driver.abort(reason: "\(error)")
            if isLostRace(error) { return false }
            throw error
        }
        await driver.abort(reason: "the rewrite is complete")
        return true
    }

    static func isLostRace(_ error: any Error) -> Bool {
        switch (error as? CommandRefused)?.refusal {
        case .compactionOutdated, .unknownUpload, .baseUnavailable, .catalog(.draftChanged): true
        default: error as? CompactionError == .outdated
        }
    }

    /// Takes over an upload that the caller has opened.
    package func adopt(_ writer: ShardedWriter) { writers.insert(writer, at: 0) }

    func open(_ options: UploadOptions) async throws -> ShardedWriter {
        let plan = CommitMachine.Plan(upload: .random(), options: options)
        let writer = ShardedWriter(plan, in: peer, log: peer.log)
        try await writer.open()
        adopt(writer)
        return writer
    }

    /// Opens the upload of a new layer, and gives it its shards and its index.
    ///
    /// - Parameter newShards: Those that `union` has numbered.
    func stage(
        _ rewrite: LayerRewrite, with union: IndexUnion, newShards: [CID] = [], reader: BlockReader
    ) async throws -> UploadID {
        let id = try await open(rewrite.options).plan.upload
        guard !rewrite.shards.isEmpty else { return id }
        let index = try await index(of: rewrite, with: union, newShards: newShards, reader: reader)
        for command in rewrite.listing(in: id) { try await peer.driver.perform(command) }
        if let index { try await IndexPublisher(peer).publish(index, for: id) }
        return id
    }

    /// An index of the readable blocks would hide the others if their shard heals, so the successor
    /// of a damaged layer without an index has none either.
    private func index(
        of rewrite: LayerRewrite, with union: IndexUnion, newShards: [CID], reader: BlockReader
    ) async throws -> IndexReader? {
        if try await peer.driver.read({ rewrite.indexDefect(in: $0) }) == .missing { return nil }
        do {
            return try await union.index(
                of: rewrite, newShards: newShards, in: peer, reader: reader)
        } catch  where error is BlockUnavailable || error is BlockDamaged {
            guard try await peer.driver.read({ rewrite.indexDefect(in: $0) }) == .lost else {
                throw error
            }
            return nil
        }
    }

    /// After a refusal the uploads are still open.
    package func complete(_ uploads: [UploadID], with command: Command) async throws {
        try await peer.driver.settle(command)
        for writer in take(uploads) { await writer.driver.cleanUp(CommitMachine.completion) }
    }

    /// - Parameter uploads: `nil` for all that are open.
    func abort(_ uploads: [UploadID]? = nil, reason: String) async {
        for writer in take(uploads ?? writers.map(\.plan.upload)) {
            await writer.abort(reason: reason)
        }
    }

    private func take(_ uploads: [UploadID]) -> [ShardedWriter] {
        defer { writers.removeAll { uploads.contains($0.plan.upload) } }
        return writers.filter { uploads.contains($0.plan.upload) }
    }

    /// - Parameter confirm: Is called just before the switch.
    /// - Returns: `false` if `confirm` declined or the stacks have changed meanwhile.
    static func replaceLayers(
        with rewrites: [LayerRewrite], in peer: CommitEnvironment, reader: BlockReader,
        confirm: () async throws -> Bool = { true }
    ) async throws -> Bool {
        try await run(in: peer) { driver in
            var ids: [UploadID] = []
            for rewrite in rewrites {
                ids.append(
                    try await driver.stage(
                        rewrite, with: IndexUnion(storage: peer.storage), reader: reader))
            }
            guard try await confirm() else { throw CompactionError.outdated }
            try await driver.complete(ids, with: LayerRewrite.switching(rewrites, uploads: ids))
        }
    }
}
