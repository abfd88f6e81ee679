import AsyncSupport
import Importer
import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Finds what cannot be read now, or could not be read without some peers.
package struct Outage: Sendable {
    package struct UnavailablePath: Sendable {
        package let path: [UInt8]
        package let cid: CID
        package let kind: PathKind
        package let shards: [CID]
        /// No offline holder can bring it back.
        package let isLost: Bool
    }

    package struct Report {
        package var path: (UnavailablePath) async throws -> Void
        /// Called for each block of an unreadable shard, since its examination can take long.
        package var progress: () async throws -> Void

        package init(
            path: @escaping (UnavailablePath) async throws -> Void,
            progress: @escaping () async throws -> Void = {}
        ) {
            self.path = path
            self.progress = progress
        }
    }

    /// The unreadable blocks of some layouts.
    package struct Losses: Sendable {
        fileprivate let outage: Outage
        fileprivate let shards: [CID: ShardSources]
        fileprivate let index: IndexHandle
        /// The layers whose stored index can still supply their nodes.
        fileprivate let skeletons: Set<UploadID>
        fileprivate let isUnlistedLost: Bool

        /// A function that reports the unreadable paths below a CID. Its calls share their work.
        package func walk(reporting report: Report) -> (CID, TreePath) async throws -> Void {
            let walk = SkeletonWalk(index, shards: outage.reader.shards) { block in
                guard shards[block.location.shard] != nil else { return .readable }
                try await report.progress()
                // Reads also use a derived index, but that would not outlast an assumed failure.
                if block.entry.hasNode, !outage.isAssumed { return .readable }
                return try await availability(of: block)
            } report: { path, cid, kind, damage in
                try await report.path(
                    UnavailablePath(
                        path: path.bytes, cid: cid, kind: kind, shards: damage.shards.sorted(),
                        isLost: damage.isLost))
            }
            walk.isUnlistedLost = isUnlistedLost
            return { _ = try await walk.run($0, at: $1) }
        }

        /// The root directory, if it needs this block and the block is unreadable.
        package func unavailableRoot(needing cid: CID) async throws -> UnavailablePath? {
            let block = try await index.locate([cid])[0]
            var found = isUnlistedLost ? Availability.lost : .offline
            if let block { found = try await availability(of: block) }
            guard found != .readable else { return nil }
            return UnavailablePath(
                path: [], cid: cid, kind: .directory,
                shards: block.map { [$0.location.shard] } ?? [], isLost: found == .lost)
        }

        /// That of the block's best copy.
        private func availability(of block: IndexedBlock) async throws -> Availability {
            var best = Availability.lost
            var tried: Set<CID> = []
            var next: IndexedBlock? = block
            while let copy = next {
                guard let sources = shards[copy.location.shard],
                    !(copy.entry.hasNode && skeletons.contains(copy.layer))
                else { return .readable }
                best = min(
                    best, try await outage.examination.availability(of: copy.location, in: sources))
                if best == .readable { break }
                tried.insert(copy.location.shard)
                next = try await index.locate([block.location.cid], excluding: tried)[0]
            }
            return best
        }
    }

    /// What the unreadable shards of a layer still yield.
    package struct Remnants: Sendable {
        fileprivate let examination: ShardExamination
        fileprivate let shards: [CID: ShardSources]

        /// Whether a holder has stopped responding, so that more blocks may be readable later.
        package var isInterrupted: Bool { examination.isInterrupted }

        package func availability(of block: LocatedBlock) async throws -> Availability {
            guard let sources = shards[block.shard] else { return .readable }
            return try await examination.availability(of: block, in: sources)
        }

        /// - Returns: The verified bytes of each block of one shard, or `nil` for an unreadable one.
        package func read(_ blocks: [LocatedBlock]) async throws -> [ByteBuffer?] {
            guard let sources = blocks.first.flatMap({ shards[$0.shard] }) else {
                return blocks.map { _ in nil }
            }
            return try await examination.read(blocks, in: sources)
        }
    }

    /// Shards examined in one read of the state.
    private static let sliceCount = 2048
    private static let probeTimeout = Duration.seconds(3)

    private let reader: BlockReader
    private let offline: Set<PeerID>
    private let isAssumed: Bool
    private let examination: ShardExamination

    /// - Parameter peers: Peers or disks that are assumed to have failed, in addition to those that are unreachable.
    package init(_ reader: BlockReader, without peers: Set<PeerID>) async throws {
        self.reader = reader
        let environment = reader.environment
        let failed = try await Self.unreachablePeers(in: environment).union(peers)
        offline = try await environment.driver.read {
            $0.withDisks(failed).union(environment.downPeers(in: $0))
        }
        isAssumed = !peers.isEmpty
        examination = ShardExamination(reader.shards, offline: offline)
    }

    /// `nil` if all shards of these writes are readable.
    package func losses(in writes: [DraftWrite]) async throws -> Losses? {
        guard let last = writes.last else { return nil }
        return try await losses(in: writes.map(\.id)) {
            try await reader.environment.driver.read { state in
                reader.indexes.open(
                    last.run, layers: state.indexedLayers(writes.flatMap(\.layers)), for: .read,
                    in: state)
            }
        }
    }

    package func remnants(in layer: UploadID) async throws -> Remnants {
        Remnants(examination: examination, shards: try await unreadableShards(of: [layer]))
    }

    func losses(in layouts: [UploadID], opening open: () async throws -> IndexHandle) async throws
        -> Losses?
    {
        let shards = try await unreadableShards(of: layouts)
        if shards.isEmpty { return nil }
        let index = try await open()
        index.avoid(shards.keys)
        var skeletons: Set<UploadID> = []
        var needed = Array(shards.values)
        for layer in index.layers {
            let stored = try await reader.environment.driver.read {
                $0.index(ofLayout: layer.layer.id)?.upload
            }
            guard let stored else { continue }
            let unreadable = try await unreadableShards(of: [stored])
            needed += unreadable.values
            if unreadable.isEmpty, layer.storedUpload != nil { skeletons.insert(layer.layer.id) }
        }
        return Losses(
            outage: self, shards: shards, index: index, skeletons: skeletons,
            isUnlistedLost: needed.allSatisfy { $0.peers.isDisjoint(with: offline) })
    }

    func unreadableShards(of layouts: [UploadID]) async throws -> [CID: ShardSources] {
        let environment = reader.environment
        var unreadable: [CID: ShardSources] = [:]
        for layout in layouts {
            let unusable = Array(
                try await environment.driver.read {
                    $0.unusableShards(ofLayout: layout, offline: offline)
                })
            for start in stride(from: 0, to: unusable.count, by: Self.sliceCount) {
                let found = try await environment.driver.read { state in
                    unusable[start...].prefix(Self.sliceCount).compactMap { state.shard($0) }
                        .filter { state.strength(of: $0, offline: offline) <= 0 }
                        .map { ShardSources($0, in: state, localPeer: environment.peer) }
                }
                for sources in found { unreadable[sources.description.cid] = sources }
            }
        }
        return unreadable
    }

    /// Probes the peers, because the state lists a failed one as up until its lease expires.
    private static func unreachablePeers(in environment: ReadEnvironment) async throws -> Set<
        PeerID
    > {
        guard let network = environment.network else { return [] }
        let members = try await environment.driver.read { $0.members }
        return await withTaskGroup(of: PeerID?.self) { group in
            for member in members where member.peer != environment.peer {
                group.addTask {
                    if environment.isDown(member) { return member.peer }
                    // A peer that fails this request fails reads too, whatever the cause.
                    let response = try? await withTimeout(Self.probeTimeout) {
                        try await network.read(
                            PeerReadRequest.ranges([]).encoded, limit: 64, from: member)
                    }
                    return response == nil ? member.peer : nil
                }
            }
            var unreachable: Set<PeerID> = []
            for await case let peer? in group { unreachable.insert(peer) }
            return unreachable
        }
    }
}
