import CoreMetrics
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage

/// A range of a shard file.
struct ShardRange: Sendable {
    let shard: CID
    let range: Range<Int>
}

/// Reads ranges of shards from local or remote replicas or fragments, with failover and hedging.
package struct ShardReader: Sendable {
    /// Unverified bytes and the files that they came from.
    struct Fetched: Sendable {
        let bytes: ByteBuffer
        let files: [StoredFile]
        let cached: CachedRead?
    }

    /// Where some shards were stored when a read began.
    struct Placement: Sendable {
        var shards: [CID: ShardSources] = [:]
        /// The records of the holders, except for this peer's data directory.
        var holders: [PeerID: PeerRecord] = [:]
        var conditions = ShardSources.Conditions()

        var routes: [CID: ShardRoute] { shards.compactMapValues { $0.route(under: conditions) } }
        var owners: DiskOwners { DiskOwners(holders.values) }
    }

    typealias Outcome = Result<Fetched, ReadFailure>

    /// The parts of one range, before they are joined.
    private struct Gathered: Sendable {
        let route: ShardRoute
        let files: [StoredFile]
        var parts: [ByteBuffer] = []
        var cached: CachedRead?
    }

    static let findingsByteCount = 64 << 20

    var environment: ReadEnvironment
    /// These two are set in the reader of a `ShardExamination`.
    var windows: FileWindows?
    var assumedOffline: Set<PeerID> = []
    let findings = SharedCache<ShardFindings.Key, ShardFindings>(capacity: findingsByteCount)
    private let latencies = PeerLatencies()
    private let assembler = RangeAssembler()

    init(_ environment: ReadEnvironment) {
        self.environment = environment
    }

    /// - Parameter network: `nil` for a standalone daemon.
    package init(
        peer: PeerID, driver: any ReplicatedState, storage: LocalStorage,
        network: (any PeerNetwork)?, log: Logger
    ) {
        self.init(
            ReadEnvironment(
                peer: peer, driver: driver, storage: storage, network: network, log: log))
    }

    var files: FileRangeReader { FileRangeReader(environment: environment, latencies: latencies) }

    func placement(of shards: Set<CID>) async throws -> Placement {
        try await environment.driver.read(.applied) { state in
            var placement = Placement()
            placement.conditions.unreachable = assumedOffline
            for record in shards.compactMap({ state.shard($0) }) {
                let sources = ShardSources(record, in: state, localPeer: environment.peer)
                placement.shards[record.description.cid] = sources
                for peer in sources.peers where peer != environment.peer {
                    placement.holders[peer] = state.peer(peer)
                    if placement.holders[peer].map(environment.isDown) ?? true {
                        placement.conditions.unreachable.insert(peer)
                    }
                }
            }
            return placement
        }
    }

    /// The number of holders that consecutive bytes of a shard are spread over.
    func stripeWidth(of shard: CID) async throws -> Int {
        try await environment.driver.read(.applied) {
            $0.shard(shard)?.codings.first?.scheme.dataCount ?? 1
        }
    }

    /// Makes the next examination of each damaged shard read its files again.
    package func forgetFindings() { findings.removeAll() }

    func read(_ parts: [FileRange], at placement: Placement) async throws -> [FileRangeReader
        .Outcome]
    {
        guard let windows else { return try await files.read(parts, from: placement.holders) }
        return try await windows.read(parts, at: placement, with: files)
    }

    /// Reads the ranges. If a holder is overdue and can be avoided, a second read races the first.
    func fetch(_ ranges: [ShardRange], at placement: Placement) async throws -> [Outcome] {
        guard !placement.holders.keys.allSatisfy(placement.conditions.unreachable.contains) else {
            return try await fetchOnce(ranges, at: placement)
        }
        return try await fetchHedged(ranges, at: avoidingSlowPeers(placement), hedgesLeft: 2)
    }

    private func fetchHedged(
        _ ranges: [ShardRange], at placement: Placement, hedgesLeft: Int
    ) async throws -> [Outcome] {
        guard hedgesLeft > 0 else { return try await fetchOnce(ranges, at: placement) }
        return try await withThrowingTaskGroup(of: [Outcome].self) { group in
            group.addTask { try await fetchOnce(ranges, at: placement) }
            group.addTask {
                let other = try await waitForBetterRoutes(than: placement)
                Counter(label: "ingestd_hedged_reads_total").increment()
                return try await fetchHedged(ranges, at: other, hedgesLeft: hedgesLeft - 1)
            }
            defer { group.cancelAll() }
            // Each read fails over to every usable file, so the first result is final.
            return try await group.next() ?? []
        }
    }

    private func waitForBetterRoutes(than placement: Placement) async throws -> Placement {
        try await Task.sleep(for: latencies.hedgeDelay)
        while true {
            let other = avoidingSlowPeers(placement)
            if other.routes != placement.routes { return other }
            try await Task.sleep(for: latencies.hedgeDelay / 4)
        }
    }

    private func avoidingSlowPeers(_ placement: Placement) -> Placement {
        var placement = placement
        let timedOut = placement.holders.values.filter {
            environment.network?.isSilent($0.peer) == true
                || environment.network?.isSilent($0.owner) == true
        }
        placement.conditions.slow = latencies.slowPeers().union(timedOut.map(\.peer))
        return placement
    }

    private func fetchOnce(_ ranges: [ShardRange], at placement: Placement) async throws
        -> [Outcome]
    {
        var placement = placement
        var gathered = [Gathered?](repeating: nil, count: ranges.count)
        while try await gather(ranges, into: &gathered, at: &placement) {}
        let inputs = zip(ranges, gathered).compactMap { wanted, found in
            found.map {
                RangeAssembler.Input(range: wanted.range, route: $0.route, parts: $0.parts)
            }
        }
        let assemble: @Sendable () throws -> [ByteBuffer] = { [assembler] in
            try assembler.assemble(inputs)
        }
        var assembled = ArraySlice(
            try await inputs.contains(where: \.needsJoining)
                ? environment.storage.hashers.run(assemble) : assemble())
        return zip(ranges, gathered).map { wanted, found in
            guard let found else {
                let sources = placement.shards[wanted.shard]
                var failure = sources?.failure(under: placement.conditions) ?? ReadFailure()
                failure.owners = placement.owners
                return .failure(failure)
            }
            return .success(
                Fetched(bytes: assembled.removeFirst(), files: found.files, cached: found.cached))
        }
    }

    /// Reads the ranges that are still missing, and rules out the peers and files that fail.
    ///
    /// - Returns: Whether any failed, so that other routes are worth trying.
    private func gather(
        _ ranges: [ShardRange], into gathered: inout [Gathered?], at placement: inout Placement
    ) async throws -> Bool {
        let routes = placement.routes
        var parts: [FileRange] = []
        var owners: [Int] = []
        for (number, wanted) in ranges.enumerated() where gathered[number] == nil {
            guard let route = routes[wanted.shard], let needed = route.parts(of: wanted.range)
            else {
                continue
            }
            gathered[number] = Gathered(route: route, files: needed.map(\.file))
            parts += needed
            owners += repeatElement(number, count: needed.count)
        }
        var hasFailures = false
        for (part, outcome) in try await read(parts, at: placement).enumerated() {
            let number = owners[part]
            switch outcome {
            case .read(let bytes, let cached):
                gathered[number]?.parts.append(bytes)
                if case .replica? = gathered[number]?.route { gathered[number]?.cached = cached }
                continue
            case .unreadable: placement.conditions.excluded.insert(parts[part].file)
            case .unreachable: placement.conditions.unreachable.insert(parts[part].file.peer)
            }
            gathered[number] = nil
            hasFailures = true
        }
        return hasFailures
    }
}
