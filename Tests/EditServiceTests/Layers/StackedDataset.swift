import AsyncSupport
import EditService
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import ClusterCore

/// A dataset of 1,000-byte files whose later versions are stacks, however small the first one is.
///
/// Each character stands for one file. By default, four files fill a shard.
struct StackedDataset {
    let host: StandalonePeer
    var shardLimitByteCount = 4001
    var owner: String?

    static func file(_ name: Character) throws -> (cid: CID, bytes: [UInt8]) {
        let bytes = Array(String(repeating: name, count: 1000).utf8)
        return (try cid(.raw, bytes), bytes)
    }

    /// Adds a version, whose layer has its directory and the `stored` files.
    @discardableResult
    func add(_ files: String, storing stored: String, sharesLayers: Bool = true) async throws -> CID
    {
        let links = try files.map {
            DagPBLink(cid: try Self.file($0).cid, name: Array($0.utf8), tsize: 1000)
        }
        let directory = DagPBNode(links: links, data: [0x08, 0x01]).encoded()
        let root = try Self.cid(.dagPB, directory)
        var options = try host.destination(draft: nil, shardLimitByteCount: shardLimitByteCount)
            .options
        options.owner = owner
        let state = try await host.state()
        options.base =
            state.dataset(named: options.name, owner: owner)
            .flatMap { state.version(.latest, of: $0.id) }.flatMap { state.root($0.root) }?.upload
        // Only the attempt of an edit may share layers that have lost a shard.
        if let base = options.base, !state.lostShards(ofLayout: base).isEmpty {
            options.request?.conflictCount = 0
        }
        var plan = CommitMachine.Plan(upload: .random(), options: options)
        plan.intent = AddIntent(isAdmin: true, setsReplicationMin: true, setsReplicationMax: true)
        let layer = LayerBuilder(plan, peer: host.peer.commits, reader: host.reader)
        try await layer.open()
        for file in try stored.map(Self.file) { try await layer.append(file.cid, file.bytes) }
        try await layer.append(root, directory)
        _ = try await layer.seal(root: root)
        var content = CommitMachine.Content(
            root: root, contentByteCount: 1000 * files.count, storedByteCount: layer.storedByteCount
        )
        content.reusedByteCount = 1000 * files.count { !stored.contains($0) }
        if options.base != nil { content.composition = Composition(sharesLayers: sharesLayers) }
        try await layer.writer.commit(content, with: VersionPermit(attributes: nil))
        return root
    }

    func delete(_ roots: CID...) async throws {
        for root in roots { try await host.peer.driver.perform(.unpin(root)) }
    }

    /// Makes the shard unreadable in which a version finds a file.
    func lose(_ file: Character, of root: CID) async throws {
        let found = try await host.reader.open(root).locate([Self.file(file).cid])
        let shard = try #require(found[0]).location.shard
        let copy = try #require(try await host.state().shard(shard)?.copies.first)
        try await host.peer.driver.perform(
            .markDamaged(copy.peer, shard: shard, generation: copy.generation))
    }

    /// The files of a version, read only through the indexes of its layers.
    func read(_ root: CID) async throws -> String {
        let layout = try #require(try await host.state().root(root)?.upload)
        let reader = try await host.reader.open(root) { $0.indexedLayers(of: layout) }
        let directory = try DagPBNode(decoding: Array(await reader.block(root).readableBytesView))
        var files = ""
        for link in directory.links {
            files += String(buffer: try await reader.block(link.cid)).prefix(1)
        }
        return files
    }

    func layout(of root: CID) async throws -> ShardLayout {
        try #require(try await host.state().root(root)?.layout)
    }

    /// Runs `ingest-cli compact`.
    @discardableResult
    func compact(all: Bool = true) async throws -> Compactor.Job {
        let compactor = Compactor(
            host.peer.commits, reader: host.reader, budget: RepairBudget(bytesPerSecond: nil),
            interval: .seconds(1))
        try await compactor.start(.init(purgesAll: all))
        try await compactor.runJob(.init(purgesAll: all))
        return try #require(compactor.job)
    }

    /// Runs a worker until the state satisfies a condition.
    func run(
        _ worker: some BackgroundWorker, until condition: @escaping @Sendable (PinsetState) -> Bool
    ) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await worker.run() }
            try await host.wait(until: condition)
        }
    }

    private static func cid(_ codec: Codec, _ bytes: [UInt8]) throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: codec, bytes)
    }
}
