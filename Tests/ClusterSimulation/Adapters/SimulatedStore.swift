import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The contract of `ShardStore` on a simulated disk: files, claims and read leases.
final class SimulatedStore: HolderAdapter {
    struct Read {
        let root: CID
        /// The local files of the root when the read began.
        let files: Set<ShardCopyID>
        let index: LogIndex
    }

    unowned let local: OpenHolder
    private(set) var claims: [ShardCopyID: Int] = [:]
    var suspects: Set<ShardCopyID> = []
    var published: Set<ShardCopyID> = []
    var reads: [Int: Read] = [:]
    /// Directory syncs in progress.
    private var syncCount = 0
    private var lastClaims: [ShardCopyID: UInt64] = [:]

    init(_ local: OpenHolder) { self.local = local }

    var rootsBeingRead: Set<CID> { Set(reads.values.map(\.root)) }

    func lastClaim(on copy: ShardCopyID) -> UInt64 { lastClaims[copy, default: 0] }

    func claim(_ copy: ShardCopyID) {
        claims[copy, default: 0] += 1
        lastClaims[copy, default: 0] += 1
    }

    func unclaim(_ copy: ShardCopyID) {
        guard let count = claims[copy] else { return world.report("a claim was released twice") }
        claims[copy] = count > 1 ? count - 1 : nil
    }

    /// Renames a staged file into the shard directory and claims it.
    func install(_ file: SimulatedDisk.File, as copy: ShardCopyID, from place: Place?) async throws
    {
        try await local.disk("rename")
        if let place, holder.disk.staging[place] == nil { throw Failure.disk }
        world.note("\(holder.name) installs \(copy)")
        holder.disk.install(file, as: copy, from: place)
        suspects.remove(copy)
        claim(copy)
        world.provokeRemoval(of: copy.shard)
        if world.mistake != .receiptBeforeName { try await synchronize() }
    }

    /// Gives a file another generation and claims that. The old name stays while it is in use.
    func renew(_ copy: ShardCopyID, generation: Int, keepsOld: Bool = false) async throws
        -> ShardCopyID
    {
        try await local.disk("renew")
        let renewed = ShardCopyID(shard: copy.shard, generation: generation)
        if holder.disk.files[renewed] == nil, isUsable(copy) {
            world.count(.renewedFile)
            world.note("\(holder.name) renews \(copy) as \(generation)")
            holder.disk.rename(
                copy, to: renewed, keepingOld: keepsOld || claims[copy, default: 0] > 1)
            world.checkFiles(ofShard: copy.shard)
        }
        guard isUsable(renewed) else { throw Failure.corrupt }
        claim(renewed)
        try await synchronize()
        return renewed
    }

    /// Deletes a file unless it is claimed, or was claimed after `lastClaim`.
    func remove(_ copy: ShardCopyID, lastClaim: UInt64? = nil) async throws {
        try await prepareRemoval()
        guard claims[copy] == nil, lastClaim == nil || lastClaim == self.lastClaim(on: copy) else {
            return
        }
        unlink(copy)
        try await synchronize()
    }

    /// - Returns: `false` while a claim or a read protects one of the files.
    func remove(_ drop: DroppedShard, ignoringReadsOf roots: Set<CID>) async throws -> Bool {
        try await prepareRemoval()
        let files = holder.disk.copies(of: drop.shard).filter { $0.generation < drop.generation }

        let readers = reads.values.filter { !$0.files.isDisjoint(with: files) }
        guard files.allSatisfy({ claims[$0] == nil }),
            readers.allSatisfy({ roots.contains($0.root) })
        else { return false }
        for read in readers { world.checkCanRelocate(read) }
        for file in files { unlink(file) }
        if !files.isEmpty, world.mistake != .confirmsBeforeSync { try await synchronize() }
        // Another task may have deleted the file as unlisted and be about to sync.
        if syncCount == 0 { world.checkIsDurable(drop, on: holder) }
        return true
    }

    private func isUsable(_ copy: ShardCopyID) -> Bool {
        holder.disk.files[copy] != nil && !suspects.contains(copy)
    }

    private func prepareRemoval() async throws {
        try await local.disk("unlink")
        if world.mishap(3) { throw Failure.disk }
    }

    private func unlink(_ copy: ShardCopyID) {
        world.note("\(holder.name) deletes \(copy)")
        holder.disk.remove(copy)
        suspects.remove(copy)
        published.remove(copy)
        world.checkFiles(ofShard: copy.shard)
    }

    private func synchronize() async throws {
        syncCount += 1
        defer { syncCount -= 1 }
        world.provokeCrash(of: peer)
        try await local.disk("sync the directory")
        holder.disk.synchronizeDirectory()
    }
}

extension PinsetState {
    /// The file of a shard that the state lists on a peer.
    func listedFile(of cid: CID, on peer: PeerID) -> ShardCopyID? {
        shard(cid)?.copy(on: peer).map { ShardCopyID(shard: cid, generation: $0.generation) }
    }
}
