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

    let maker: UploadMaker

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
        let pin = try PinParameters(parsing: query, now: .now)
        // Without a name no dataset is involved, so a restricted token may plan too.
        let options = try await maker.options(
            for: pin, by: pin.name.isEmpty ? nil : token, isHypothetical: request.change != nil)
        // The log does not wait for the rest, nor does a client that has disconnected.
        var (planner, outlook, refuses) = try await maker.peer.driver.read {
            (
                $0.planner, CapacityOutlook($0, withData: request.change != nil && seesCluster),
                $0.refusesWeakerPlacement(with: options)
            )
        }
        let shardByteCount =
            sizes.max() ?? options.shardLimitByteCount ?? PinParameters.defaultShardByteLimit
        if let change = request.change { try outlook.apply(change) }
        var capacity = CapacityDocument(
            outlook, for: options.policy, shardByteCount: shardByteCount, refusesWeaker: refuses)
        if !seesCluster { capacity.limitedBy = [] }

        var answer: PlanAnswer
        let byteCount = Int(clamping: sizes.reduce(Int128(0)) { $0 + Int128($1) })
        do {
            answer = try await place(
                sizes, options.policy, with: &planner, outlook, refusesWeaker: refuses)
        } catch  where !capacity.tiers.isEmpty && (error is AllocationError || error is Refusal) {
            throw DoesNotFit(byteCount: byteCount, capacity, cause: "\(error)")
        }
        answer.shardSize = UInt64(options.shardLimitByteCount ?? 0)
        answer.capacity = capacity
        if let token, token.isRestricted {
            answer.capacity = capacity.restricted(
                to: try await maker.peer.driver.read { RemainingQuota(of: token, in: $0) })
        }
        if seesCluster {
            answer.servers = Self.servers(
                of: outlook, after: sizes.isEmpty ? outlook.disks : planner.capacities)
        }
        return answer
    }

    private func place(
        _ sizes: [Int], _ policy: AllocationPolicy, with planner: inout ShardPlacementPlan,
        _ outlook: CapacityOutlook, refusesWeaker: Bool
    ) async throws -> PlanAnswer {
        let sites = Dictionary(uniqueKeysWithValues: outlook.disks.map { ($0.peer, $0.site) })
        let forms = sizes.map { policy.redundancy.forShard(fileByteCount: $0) }
        let best = UsableCapacity.Demand(
            policy, shardByteCount: 1, in: outlook.failureDomain, by: outlook.ranking
        )
        .bestTolerance(on: outlook.disks)
        var answer = PlanAnswer(shards: [])
        if sites.contains(where: { $0 != $1.owner }) { answer.disks = [] }
        if policy.erasure != nil { answer.erasure = forms.map { $0.scheme?.description } }
        let upload = UploadID.random()
        var weakest: Tolerance?
        var weakerCount = 0
        var slice = TimeSlice()
        for (number, byteCount) in sizes.enumerated() {
            try await slice.yieldIfElapsed()
            let holders = try planner.place(
                upload, number: number, fileByteCount: byteCount, policy: policy)
            let chosen = holders.compactMap { sites[$0] }
            var seen: Set<PeerID> = []
            answer.shards.append(
                chosen.map(\.owner).filter { seen.insert($0).inserted }.map(\.description))
            answer.disks?.append(holders.map(\.description))
            let tolerance = Tolerance(of: chosen, scheme: forms[number].scheme)
            weakest = tolerance.limited(to: weakest ?? tolerance)
            guard let best, !tolerance.covers(best) else { continue }
            if refusesWeaker, tolerance.losesDomain(of: best) { throw Refusal.weakerPlacement }
            weakerCount += 1
        }
        answer.toleratedFailures = weakest.map { ToleratedFailures($0, hasDisks: outlook.hasDisks) }
        answer.weakerShards = weakerCount
        return answer
    }

    /// - Parameter planned: The same disks, with the planned shards as reservations.
    private static func servers(of outlook: CapacityOutlook, after planned: [PeerCapacity])
        -> [ServerUse]
    {
        outlook.servers.map { server in
            var use = ServerUse(name: server.name)
            for index in server.disks where outlook.disks[index].state == .up {
                let disk = outlook.disks[index]
                use.disks += 1
                use.capacityBytes += disk.capacityByteCount
                use.usedBytes += disk.usedByteCount + disk.reservedByteCount
                use.addedBytes += planned[index].reservedByteCount - disk.reservedByteCount
            }
            return use
        }
    }
}
