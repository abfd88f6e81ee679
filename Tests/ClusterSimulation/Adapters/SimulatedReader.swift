import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Fetches whole files from their holders, for clients, repair and compaction.
final class SimulatedReader: Adapter {
    unowned let daemon: SimulatedDaemon
    private var readCount = 0

    init(_ daemon: SimulatedDaemon) { self.daemon = daemon }

    /// Reads a root slowly, under a lease on its local files.
    func read(_ root: CID) async throws {
        guard let layout = peer.state.root(root)?.upload else { return }
        let shards = peer.state.shardCIDs(ofUpload: layout)
        let files = shards.compactMap { peer.state.listedFile(of: $0, on: peer.id) }
        readCount += 1
        let lease = readCount
        daemon.store.reads[lease] = SimulatedStore.Read(
            root: root, files: Set(files), index: peer.state.appliedIndex)
        defer {
            daemon.store.reads[lease] = nil
            daemon.reconciler.notify(.retry)
        }
        for shard in shards {
            try await tasks.sleep(world.random(100...3000), "slow client")
            _ = try await blocks(of: shard)
        }
        world.count(.read)
    }

    func loadIndex(ofLayer layer: UploadID, replacesStored: Bool = true) async throws -> BlockIndex
    {
        guard let root = peer.state.layer(layer)?.root else {
            throw Failure.rejected("the layer is gone")
        }
        return try await loadIndex(of: root, layout: layer, replacesStored: replacesStored)
    }

    /// Reads the stored index of a flat layout or a layer, or else derives it from the shards.
    ///
    /// - Parameter replacesStored: Whether it also derives one if the stored index is unreadable.
    func loadIndex(of root: CID, layout: UploadID, replacesStored: Bool = true) async throws
        -> BlockIndex
    {
        if let file = peer.state.indexFile(of: layout) {
            if let index = world.content.index(in: file), try await fetch(file) { return index }
            guard replacesStored else { throw Failure.rejected("the index is unavailable") }
        }
        var index = BlockIndex()
        for shard in peer.state.shardCIDs(ofUpload: layout) {
            for block in try await blocks(of: shard) where index[block] == nil {
                index[block] = shard
            }
        }
        guard peer.state.layer(layout) != nil else { throw Failure.rejected("the layout is gone") }
        let isFlat = peer.state.holder(layout) != nil
        let holders =
            isFlat ? [] : peer.state.holders(ofLayer: layout).compactMap(peer.state.holder)
        let live = Set(([root] + holders.map(\.root)).flatMap(world.blocks(ofRoot:)))
        return index.filter { live.contains($0.key) }
    }

    func blocks(of shard: CID) async throws -> [Block] {
        if try await fetch(shard) { return world.content.blocks(of: shard) }
        for coding in peer.state.shard(shard)?.codings ?? [] {
            var found = 0
            for (number, fragment) in coding.fragments.enumerated() {
                if try await fetch(fragment) { found += 1 }
                guard found == coding.scheme.dataCount else { continue }
                if number >= found { world.count(.degradedRead) }
                return world.content.blocks(of: shard)
            }
        }
        throw Failure.rejected("the shard is unavailable")
    }

    /// - Returns: The file as it is on the holder's disk. The holder scrubs it if it is damaged.
    func fetch(_ cid: CID, from holder: PeerID) async throws -> SimulatedDisk.File? {
        let result = try await attempt {
            try await daemon.call(holder: holder, "read") { try await Self.serve(cid, from: $0) }
        }
        guard case .success(let file) = result else { return nil }
        return file
    }

    private func fetch(_ cid: CID) async throws -> Bool {
        for copy in peer.state.shard(cid)?.copies ?? []
        where peer.state.peer(copy.peer)?.status == .up {
            if try await fetch(cid, from: copy.peer)?.isIntact == true { return true }
        }
        return false
    }

    private static func serve(_ cid: CID, from local: OpenHolder) async throws -> SimulatedDisk.File
    {
        try await local.disk("read a file")
        let disk = local.holder.disk
        guard let copy = disk.copies(of: cid).last, let file = disk.files[copy] else {
            throw Failure.disk
        }
        if !file.isIntact { local.store.suspects.insert(copy) }
        return file
    }
}

extension PinsetState {
    func indexFile(of layout: UploadID) -> CID? {
        index(ofLayout: layout).flatMap { shardCIDs(ofUpload: $0.upload).first }
    }
}
