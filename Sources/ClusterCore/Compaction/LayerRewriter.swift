import DatasetIndex
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardReading
import ShardStorage

/// Stores the layers that `LayerRewrite`s describe, and switches the stacks to them.
struct LayerRewriter: Sendable {
    let peer: CommitEnvironment
    let reader: BlockReader

    /// A failure changes no stack and leaves nothing behind.
    ///
    /// - Parameter confirm: Is called just before the switch.
    /// - Returns: False if `confirm` declined or the stacks have changed meanwhile.
    func replaceUnlessOutdated(
        with rewrites: [LayerRewrite], confirm: () async throws -> Bool = { true }
    ) async throws -> Bool {
        do {
            try await replace(with: rewrites, confirm: confirm)
            return true
        } catch CompactionError.outdated {
            return false
        } catch let refused as CommandRefused {
            switch refused.refusal {
            case .compactionOutdated, .unknownUpload, .baseUnavailable: return false
            default: throw refused
            }
        }
    }

    private func replace(
        with rewrites: [LayerRewrite], confirm: () async throws -> Bool
    ) async throws {
        var writers: [ShardedWriter] = []
        do {
            for rewrite in rewrites {
                let plan = CommitMachine.Plan(upload: .random(), options: rewrite.options)
                let writer = ShardedWriter(plan, in: peer, log: peer.log)
                try await writer.open()
                writers.append(writer)
                try await stage(rewrite, in: plan.upload)
            }
            let uploads = writers.map(\.plan.upload)
            guard try await confirm() else { throw CompactionError.outdated }
            try await peer.driver.settle(LayerRewrite.switching(rewrites, uploads: uploads))
        } catch {
            for writer in writers { await writer.abort(reason: "\(error)") }
            throw error
        }
        for writer in writers { await writer.driver.cleanUp(CommitMachine.completion) }
    }

    private func stage(_ rewrite: LayerRewrite, in upload: UploadID) async throws {
        guard !rewrite.shards.isEmpty else { return }
        let union = IndexUnion(
            shards: rewrite.shards, unreadable: rewrite.unreadable, scratch: peer.storage.scratch)
        for layer in rewrite.options.sources {
            guard let root = try await peer.driver.read({ $0.layer(layer)?.root }) else {
                throw CompactionError.outdated
            }
            let index = try await reader.indexes.load(root: root, layout: layer)
            try await peer.storage.workers.run { try union.add(index) }
        }
        let index = try await peer.storage.workers.run { try union.finish(root: rewrite.root) }
        for command in rewrite.listing(in: upload) { try await peer.driver.perform(command) }
        try await IndexPublisher(peer).publish(index, for: upload)
    }
}
