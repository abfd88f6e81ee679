import AsyncSupport
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import UploadService

/// `POST /plans`: what fits, and where shards would go. It reserves nothing.
struct PlanRoute {
    private static let shardLimit = 100_000
    private static let quorumTimeout = Duration.seconds(3)

    let maker: UploadMaker
    let monitor: HealthMonitor

    func plan(_ body: [UInt8], _ query: [QueryItem], for token: TokenRecord?) async throws
        -> PlanAnswer
    {
        let request = try JSONBody.decode(PlanRequest.self, from: body)
        let sizes = request.fileBytes.map { Int(clamping: $0) }
        guard sizes.count <= Self.shardLimit, sizes.allSatisfy({ $0 > 0 }) else {
            throw Problem(
                .badParameter,
                "file_bytes must list at most \(Self.shardLimit) sizes, each at least 1")
        }
        let seesCluster = token?.mayListAllPins != false
        if let change = request.change {
            guard sizes.isEmpty else {
                throw Problem(.badParameter, "with a change, file_bytes must be empty")
            }
            guard seesCluster || change == ClusterChange() else {
                throw Problem(
                    .forbidden,
                    "planning a change of servers needs an unrestricted token with the read scope")
            }
        }
        // A dry run predicts a write. A question about capacity is also answered without quorum.
        let isDryRun = request.change == nil
        if isDryRun { try await maker.checkLog() }
        async let statuses = monitor.diskStatuses(ofOthers: !isDryRun)
        let hasQuorum = isDryRun ? true : await isUpToDate()
        let pin = try PinParameters(parsing: query, now: .now)
        let owner = isDryRun ? nil : try await owner(ofDataset: pin.name, for: token)
        // Without a name no dataset is involved, so a restricted token may plan too.
        let options = try await maker.options(
            for: pin, by: pin.name.isEmpty ? nil : token, owner: owner, isHypothetical: !isDryRun)
        // The log does not wait for the rest, nor does a client that has disconnected.
        var (planner, outlook, refuses, shrinks) = try await maker.peer.driver.read {
            (
                $0.planner, CapacityOutlook($0, withData: request.change != nil && seesCluster),
                $0.refusesWeakerPlacement(with: options), $0.shrinksShards(of: options)
            )
        }
        outlook.observe(try await statuses, receiver: maker.peer.id)
        let current = outlook
        let shardByteCount =
            sizes.max() ?? options.shardLimitByteCount ?? PinParameters.defaultShardByteLimit
        if let change = request.change { try outlook.apply(change) }
        var policy = options.policy
        if !isDryRun, request.change != ClusterChange() {
            let choosesAgain = pin.name.isEmpty || pin.replication.isAutomatic
            policy = choosesAgain ? outlook.choosingAgain(policy) : outlook.adapting(policy)
        }
        var capacity = CapacityDocument(
            outlook, for: policy, shardByteCount: shardByteCount, refusesWeaker: refuses)
        if !seesCluster { capacity.limitedBy = [] }
        if !hasQuorum { capacity.lacksQuorum = true }

        var answer: PlanAnswer
        let byteCount = Int(clamping: sizes.reduce(Int128(0)) { $0 + Int128($1) })
        if byteCount > 0, outlook.peerWithoutSpool != nil {
            throw DoesNotFit(byteCount: byteCount, capacity, cause: "the data directory is full")
        }
        do {
            answer = try await place(
                sizes, policy, with: &planner, outlook, refusesWeaker: refuses,
                shrinks: shrinks)
        } catch  where !capacity.tiers.isEmpty && (error is AllocationError || error is Refusal) {
            throw DoesNotFit(byteCount: byteCount, capacity, cause: "\(error)")
        }
        answer.shardSize = UInt64(options.shardLimitByteCount ?? 0)
        answer.capacity = capacity
        if let token {
            let quota = try await maker.peer.driver.read { RemainingQuota(of: token, in: $0) }
            answer.quotaLeftBytes = quota?.byteCount
            if token.isRestricted { answer.capacity = capacity.restricted(to: quota) }
        }
        if seesCluster {
            // Without a change, the servers are shown as they are, before any pending moves.
            let shown = request.change == ClusterChange() ? current : outlook
            answer.servers = Self.servers(
                of: shown, after: sizes.isEmpty ? shown.disks : planner.capacities,
                existing: Set(current.disks.map(\.machine)))
        }
        return answer
    }

    private func isUpToDate() async -> Bool {
        guard maker.client != nil else { return true }
        return await maker.peer.driver.catchUp(within: Self.quorumTimeout)
    }

    /// Finds the dataset whose policy is asked for: the token's own, or the only one that it can see.
    private func owner(ofDataset name: String, for token: TokenRecord?) async throws -> String? {
        // The options refuse a name that the token must not use.
        guard !name.isEmpty, token?.admits(name: name) != false else { return nil }
        let (hasOwn, owners) = try await maker.peer.driver.read { state in
            let own = state.dataset(
                named: name, owner: (token?.owner).map(state.currentOwner))
            return (own != nil, state.datasets(named: name).map(\.owner))
        }
        if hasOwn { return nil }
        guard token?.mayListAllPins != false, !owners.isEmpty else {
            throw Problem(
                .pinNotFound,
                "no dataset is named '\(name.prefix(200))'; omit the name for the default redundancy"
            )
        }
        guard owners.count == 1 else {
            throw Problem(
                .conflict,
                "several owners have a dataset named '\(name)'; specify its redundancy instead")
        }
        return owners[0]
    }

    private func place(
        _ sizes: [Int], _ policy: AllocationPolicy, with planner: inout ShardPlacementPlan,
        _ outlook: CapacityOutlook, refusesWeaker: Bool, shrinks: Bool
    ) async throws -> PlanAnswer {
        let sites = Dictionary(uniqueKeysWithValues: outlook.disks.map { ($0.peer, $0.site) })
        let forms = sizes.map { policy.redundancy.forShard(fileByteCount: $0) }
        let best = UsableCapacity.Demand(
            policy, shardByteCount: 1, in: outlook.failureDomain, by: outlook.ranking
        )
        .expectedTolerance(on: outlook.disks)
        var answer = PlanAnswer(shards: [])
        if sites.contains(where: { $0 != $1.owner }) { answer.disks = [] }
        if policy.erasure != nil { answer.erasure = forms.map { $0.scheme?.description } }
        let upload = UploadID.random()
        var weakest: Tolerance?
        var weakerCount = 0
        var slice = TimeSlice()
        for (number, byteCount) in sizes.enumerated() {
            var remaining = byteCount
            var isWeaker = false
            // A shard that would end early is placed in pieces, and listed with the first one.
            while remaining > 0 {
                try await slice.yieldIfElapsed()
                let piece =
                    shrinks ? Self.piece(of: remaining, policy, planner, outlook) : remaining
                let holders = try planner.place(
                    upload, number: number, fileByteCount: piece, policy: policy)
                let chosen = holders.compactMap { sites[$0] }
                if remaining == byteCount {
                    var seen: Set<PeerID> = []
                    answer.shards.append(
                        chosen.map(\.owner).filter { seen.insert($0).inserted }.map(\.description))
                    answer.disks?.append(holders.map(\.description))
                }
                remaining -= piece
                let form = policy.redundancy.forShard(fileByteCount: piece)
                let tolerance = Tolerance(of: chosen, scheme: form.scheme)
                weakest = tolerance.limited(to: weakest ?? tolerance)
                guard let best, !tolerance.covers(best) else { continue }
                if refusesWeaker, tolerance.losesDomain(of: best) { throw Refusal.weakerPlacement }
                isWeaker = true
            }
            if isWeaker { weakerCount += 1 }
        }
        answer.toleratedFailures = weakest.map { ToleratedFailures($0, hasDisks: outlook.hasDisks) }
        answer.weakerShards = weakerCount
        return answer
    }

    /// The part of a shard that an upload would store before it begins another one.
    private static func piece(
        of byteCount: Int, _ policy: AllocationPolicy, _ planner: ShardPlacementPlan,
        _ outlook: CapacityOutlook
    ) -> Int {
        guard byteCount > ShardRoom.smallestByteCount else { return byteCount }
        let room = ShardRoom(
            for: policy, among: planner.capacities, in: outlook.failureDomain, by: outlook.ranking,
            upTo: ShardRoom.divisor * min(byteCount, 1 << 50))
        return min(byteCount, room.firstByteCount(isGuess: false))
    }

    /// - Parameter planned: The same disks, with the planned shards as reservations.
    private static func servers(
        of outlook: CapacityOutlook, after planned: [PeerCapacity], existing: Set<Machine>
    ) -> [ServerUse] {
        outlook.servers.map { server in
            var use = ServerUse(name: server.name)
            let first = outlook.disks[server.disks[0]]
            use.zone = first.zone
            if !existing.contains(first.machine) { use.isNew = true }
            for index in server.disks {
                let disk = outlook.disks[index]
                switch disk.state {
                case .down: use.downDisks = (use.downDisks ?? 0) + 1
                case .draining: use.drainingDisks = (use.drainingDisks ?? 0) + 1
                case .up:
                    let used = disk.usedByteCount + disk.reservedByteCount
                    use.disks += 1
                    // What an overfull disk lacks takes nothing from the others.
                    use.capacityBytes += max(disk.capacityByteCount, used)
                    use.usedBytes += used
                    use.addedBytes += planned[index].reservedByteCount - disk.reservedByteCount
                }
            }
            return use
        }
    }
}
