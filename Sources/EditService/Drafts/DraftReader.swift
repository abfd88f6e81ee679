import ClusterCore
import DatasetEditing
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardReading

/// Reads drafts on any peer.
package final class DraftReader: Sendable {
    private static let attemptLimit = 8
    private static let catchUpTimeout = Duration.seconds(5)

    /// The decoded directory and run nodes of the whole daemon.
    package let cache: TreeCache
    let peer: CommitEnvironment
    let blocks: BlockReader

    init(_ peer: CommitEnvironment, blocks: BlockReader) {
        self.peer = peer
        self.blocks = blocks
        cache = TreeCache(
            scratch: peer.storage.scratch, byteLimit: MemoryBudget.current.scaled(32 << 20))
    }

    package var attributes: AttributeStore {
        AttributeStore(peer: peer, blocks: blocks, cache: cache)
    }

    package func tree(_ content: DatasetReader) -> TreeReader {
        TreeReader(StoredBlocks(content: content), cache: cache)
    }

    /// Calls `body` with the current snapshot. The caller has authorized the read.
    ///
    /// If `body` fails to read a block that a merge, commit or removal has released meanwhile, it
    /// is called again with a new snapshot.
    ///
    /// - Parameter linearizable: Includes every write that any peer has acknowledged.
    package func read<Value>(
        _ address: DraftAddress, linearizable: Bool,
        _ body: (DraftSnapshot) async throws -> Value
    ) async throws -> Value {
        var attempt = 1
        while true {
            let snapshot = try await snapshot(
                of: address, linearizable ? .linearizable : .committed)
            do {
                return try await body(snapshot)
            } catch {
                guard attempt < Self.attemptLimit,
                    try await isOutdated(snapshot, of: address, after: error)
                else { throw error }
                attempt += 1
            }
        }
    }

    /// Whether the list of a write's changes is lost. A shard on a peer that is only down is not.
    func isLost(_ write: DraftWrite) async throws -> Bool {
        guard try await peer.driver.read({ !$0.lostShards(ofLayout: write.id).isEmpty }) else {
            return false
        }
        let content = try await blocks.open(write.run) { $0.indexedLayers(of: write.id) }
        var changes = tree(content).cursor(inRun: write.run)
        do {
            while try await changes.next() != nil {}
            return false
        } catch  where error.isDamage {
            return true
        }
    }

    /// Whether an error is a failed read that a new snapshot may avoid.
    func isOutdated(_ snapshot: DraftSnapshot, of address: DraftAddress, after error: any Error)
        async throws -> Bool
    {
        guard error is BlockReadError || error is BlockUnavailable else { return false }
        // Other peers may have deleted the files before this one has applied the command.
        _ = await peer.driver.catchUp(within: Self.catchUpTimeout)
        let current = try await peer.driver.read { try DraftSnapshot.Basis(address, in: $0) }
        return !Set(snapshot.basis.layers).isSubset(of: current.layers)
            || snapshot.basis.attributes?.stacks != current.attributes?.stacks
    }

    private func snapshot(of address: DraftAddress, _ level: ReadLevel) async throws
        -> DraftSnapshot
    {
        let basis = try await peer.driver.read(level) { try DraftSnapshot.Basis(address, in: $0) }
        let id = basis.dataset.map { DraftID(dataset: $0.id, name: address.name) }
        var runs: [CID] = []
        for write in basis.draft?.writes ?? [] {
            if !basis.lostShards.isEmpty, try await isLost(write) { continue }
            runs.append(write.run)
        }
        let content = try await blocks.open(basis.root ?? runs.last ?? .emptyInline) {
            [root = basis.root] state in
            id.map { state.indexedLayers(of: $0, with: root) } ?? []
        }
        var reader = tree(content)
        reader.lineage = basis.dataset?.id.rawValue
        var view = DraftView(root: basis.root, runs: runs, reader: reader)
        view.attributes = basis.attributes.map { StoredAttributes($0, in: attributes) }
        if let draft = basis.draft { view.updatedAt = draft.updatedAt.milliseconds }
        if basis.root != nil, let floors = basis.dataset?.reversions.floors {
            view.revertedAt = { floors.time(at: $0.joined)?.milliseconds }
        }
        return DraftSnapshot(basis: basis, view: view, content: content)
    }
}

private struct StoredBlocks: BlockSource {
    let content: DatasetReader

    func isLoss(_ error: any Error) -> Bool {
        error is BlockDamaged || (error as? BlockUnavailable)?.isTemporary == false
    }

    func block(_ cid: CID) async throws -> [UInt8] {
        try await content.block(cid).withUnsafeReadableBytes { Array($0) }
    }
}
