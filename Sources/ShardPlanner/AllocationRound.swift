import Multiformats

/// One run of the placement rules over the peers in order of their IDs.
struct AllocationRound {
    /// A reservation up to this size may well become a shard that is too small for fragments.
    private static let smallReservationByteCount = 1 << 20

    private let request: AllocationRequest
    /// By peer ID.
    let peers: [PeerCapacity]
    /// Indices of the peers that could still be picked.
    private(set) var candidates: [Int] = []
    /// Copies without which the shard is refused.
    private(set) var required = 0
    private var verdicts: [Verdict?]
    private var chosen: [Int] = []
    /// For each peer, how many copies its zone and its host have.
    private var crowding: [Crowding]
    private let rendezvous: Rendezvous
    private var weights: [UInt64?]

    init(_ request: AllocationRequest, _ unordered: [PeerCapacity]) {
        self.request = request
        let isOrdered = unordered.indices.dropFirst().allSatisfy {
            unordered[$0 - 1].peer < unordered[$0].peer
        }
        peers = isOrdered ? unordered : unordered.sorted { $0.peer < $1.peer }
        verdicts = Array(repeating: nil, count: peers.count)
        crowding = Array(repeating: Crowding(), count: peers.count)
        weights = Array(repeating: nil, count: peers.count)
        rendezvous = Rendezvous(upload: request.upload, shardNumber: request.shardNumber)
        filter()
        required = requiredCopies()
    }

    mutating func decide() throws(AllocationError) -> AllocationDecision {
        try checkEnoughPeers()
        if request.policy.isEverywhere {
            while let first = candidates.first {
                let disks = candidates.filter { peers[$0].owner == peers[first].owner }
                choose(best(of: disks) ?? first)
            }
        } else {
            var perDisk = self
            perDisk.chooseOneByOne()
            let (shares, preferred) = applyingShares(to: perDisk.chosen)
            if let set = diskSet(insteadOf: preferred, within: shares) {
                choose(set, others: .outsideSet)
            } else if preferred != perDisk.chosen {
                choose(preferred.dropFirst(chosen.count), others: .outsideShares)
            } else {
                self = perDisk
            }
        }
        let verdicts = finishedVerdicts()
        var counts = VerdictCounts()
        for verdict in verdicts { counts.count(verdict.verdict) }
        return AllocationDecision(
            chosen: chosen.map { peers[$0].peer },
            verdicts: verdicts,
            counts: counts,
            inputDigest: AllocationInput.digest(request, peers),
            rulesVersion: request.rulesVersion)
    }

    func checkEnoughPeers() throws(AllocationError) {
        let found = chosen.count + Set(candidates.map(domain)).count
        guard found < required else { return }
        var counts = VerdictCounts()
        var largestFree = candidates.map { peers[$0].freeByteCount }.max() ?? 0
        for case .some(let verdict) in verdicts {
            counts.count(verdict)
            if case .noRoom(_, let free) = verdict { largestFree = max(largestFree, free) }
        }
        throw .tooFewPeersWithRoom(
            AllocationShortfall(
                shardByteCount: request.shardByteCount, required: required, found: found,
                counts: counts, largestFreeByteCount: largestFree))
    }

    private var isCoded: Bool { request.policy.erasure != nil }
    private var failureDomain: FailureDomain {
        AllocationRules.failureDomain(of: request.rulesVersion)
    }

    /// What gets at most one file of the shard: a daemon for a replica on every peer, a host for
    /// the fragments of the released rules, and otherwise the holder itself.
    func domain(of index: Int) -> Machine {
        if request.policy.isEverywhere { return .dedicated(peers[index].owner) }
        let excludesHost = isCoded && failureDomain == .host
        return (excludesHost ? FailureDomain.host : .disk).domain(of: peers[index].site)
    }

    // MARK: - Filters

    private mutating func filter() {
        let allowed = Set(request.policy.userAllocations)
        let excluded = Set(request.excluding)
        let kept = Set(request.keeping)
        for index in peers.indices {
            if kept.contains(peers[index].peer) {
                verdicts[index] = .kept
            } else if let reason = rejection(peers[index], allowed, excluded) {
                verdicts[index] = reason
            } else {
                candidates.append(index)
            }
        }
        for peer in request.keeping {
            guard let index = peers.firstIndex(where: { $0.peer == peer }) else { continue }
            take(index)
        }
    }

    private func rejection(
        _ peer: PeerCapacity, _ allowed: Set<PeerID>, _ excluded: Set<PeerID>
    ) -> Verdict? {
        if !allowed.isEmpty, !allowed.contains(peer.peer), !allowed.contains(peer.owner) {
            return .notAllowed
        }
        if excluded.contains(peer.peer) { return .excluded }
        switch peer.state {
        case .down(let since):
            let now = request.atMilliseconds
            return .down(forMilliseconds: now > since ? now - since : 0)
        case .draining: return .draining
        case .up: break
        }
        guard peer.freeByteCount >= request.shardByteCount else {
            return .noRoom(
                neededByteCount: request.shardByteCount, freeByteCount: peer.freeByteCount)
        }
        return nil
    }

    private func requiredCopies() -> Int {
        if case .automatic = request.policy.redundancy { return requiredAutomaticCopies() }
        let withoutRoom = peers.indices.filter {
            if case .noRoom = verdicts[$0] { true } else { false }
        }
        let owners = Set((chosen + candidates + withoutRoom).map { peers[$0].owner })
        return request.policy.redundancy.requiredFileCount(allocated: max(1, owners.count))
    }

    /// Each failure domain that is missing or unavailable excuses one file. A full one excuses none.
    private func requiredAutomaticCopies() -> Int {
        var members: Set<Machine> = []
        var available: Set<Machine> = []
        for index in peers.indices {
            switch verdicts[index] {
            case .notAllowed, .draining: continue
            case .down, .excluded: break
            default: available.insert(domain(of: index))
            }
            members.insert(domain(of: index))
        }
        let redundancy = request.policy.redundancy
        let unavailableCount = members.count - available.count
        return max(
            redundancy.requiredDomainCount,
            min(redundancy.targetFileCount, members.count) - unavailableCount)
    }

    // MARK: - Picking

    private mutating func chooseOneByOne() {
        while chosen.count < request.policy.redundancy.targetFileCount,
            let next = best(of: candidates)
        {
            choose(next)
        }
    }

    /// - Parameter even: The least crowded choice, which stays if it is the strongest and strands
    ///   nothing.
    private mutating func applyingShares(to even: [Int]) -> (Shares?, preferred: [Int]) {
        guard request.rulesVersion >= AllocationRules.withShares, even.count > 1 else {
            return (nil, even)
        }
        let form = ShardForm(
            scheme: request.policy.erasure, fileCount: even.count,
            fileByteCount: request.shardByteCount, in: failureDomain)
        let tree = DomainTree(peers)
        var spread = even
        if ranksByTolerance {
            spread = tree.strengthening(even, of: form, keeping: chosen, over: candidates) {
                emptiestFirst($0)
            }
        }
        guard let shares = Shares(form, asStrongAs: spread, among: candidates, in: tree) else {
            return (nil, spread)
        }
        if shares.areMet(by: spread) { return (shares, spread) }
        guard let added = shares.completing(chosen, from: emptiestFirst(candidates)),
            isAsStrong(chosen + added, as: spread)
        else { return (nil, spread) }
        return (shares, chosen + added)
    }

    private var ranksByTolerance: Bool {
        request.rulesVersion >= AllocationRules.sharingHostsByTolerance
    }

    private mutating func emptiestFirst(_ indices: [Int]) -> [Int] {
        indices.map { (fill: fill(of: $0, scale: 1 << 32), weight: weight($0), index: $0) }
            .sorted(by: <).map(\.index)
    }

    private func isAsStrong(_ choice: [Int], as other: [Int]) -> Bool {
        func covers(_ count: Int, _ scheme: ErasureScheme?) -> Bool {
            let tolerances = [choice, other].map {
                Tolerance(of: $0.prefix(count).map { peers[$0].site }, scheme: scheme)
            }
            return tolerances[0].covers(tolerances[1])
        }
        let mayBeReplicated = isCoded && request.shardByteCount <= Self.smallReservationByteCount
        return covers(choice.count, request.policy.erasure)
            && (!mayBeReplicated || covers(request.policy.replicationMax, nil))
    }

    private func diskSet(insteadOf preferred: [Int], within shares: Shares?) -> [Int]? {
        guard failureDomain == .disk, chosen.isEmpty else { return nil }
        let sets = DiskSets(peers: peers, candidates: candidates, preferred: preferred) {
            UInt64(fill(of: $0, scale: 1 << 32))
        }
        guard let set = sets?.choice(for: rendezvous, within: shares) else { return nil }
        return shares == nil && !ranksByTolerance || isAsStrong(set, as: preferred) ? set : nil
    }

    private mutating func choose(_ indices: some Sequence<Int>, others verdict: Verdict) {
        for index in indices { choose(index) }
        for index in candidates { verdicts[index] = verdict }
        candidates = []
    }

    private mutating func best(of candidates: [Int]) -> Int? {
        guard var best = candidates.first else { return nil }
        for candidate in candidates.dropFirst() where isBetter(candidate, best) {
            best = candidate
        }
        return best
    }

    private mutating func isBetter(_ left: Int, _ right: Int) -> Bool {
        switch compare(left, right) {
        case .zone(let isBetter), .host(let isBetter), .fill(let isBetter): isBetter
        case .tie: weight(left) > weight(right)
        }
    }

    /// The first rule that tells two candidates apart, and whether the left one is better by it.
    private enum Comparison {
        case zone(Bool)
        case host(Bool)
        case fill(Bool)
        case tie
    }

    private func compare(_ left: Int, _ right: Int) -> Comparison {
        let (first, second) = (crowding[left], crowding[right])
        if request.rulesVersion == AllocationRules.first, first.inZone != second.inZone {
            return .zone(first.inZone < second.inZone)
        }
        if first != second {
            let isByZone = first.onHost == second.onHost && first.inZone != second.inZone
            return isByZone ? .zone(first < second) : .host(first < second)
        }
        // occupied(left) / capacity(left) < occupied(right) / capacity(right), without dividing
        let leftFill = occupied(left).multipliedFullWidth(by: capacity(right))
        let rightFill = occupied(right).multipliedFullWidth(by: capacity(left))
        if leftFill == rightFill { return .tie }
        return .fill(
            (leftFill.high, leftFill.low) < (rightFill.high, rightFill.low))
    }

    /// Bytes promised or used with the shard on the peer.
    private func occupied(_ index: Int) -> UInt {
        let peer = peers[index]
        return UInt(peer.usedByteCount) + UInt(peer.reservedByteCount)
            + UInt(request.shardByteCount)
    }

    private func capacity(_ index: Int) -> UInt { UInt(peers[index].capacityByteCount) }

    private func fillPermille(_ index: Int) -> Int { fill(of: index, scale: 1000) }

    private func fill(of index: Int, scale: UInt) -> Int {
        let product = occupied(index).multipliedFullWidth(by: scale)
        return Int(capacity(index).dividingFullWidth(product).quotient)
    }

    /// Computed for peers that tie, and once: in a cluster of equal peers most do.
    private mutating func weight(_ index: Int) -> UInt64 {
        if let known = weights[index] { return known }
        let weight = rendezvous.weight(of: peers[index].peer)
        weights[index] = weight
        return weight
    }

    private mutating func choose(_ index: Int) {
        let fill = fillPermille(index)
        take(index)
        verdicts[index] =
            isCoded
            ? .chosenForFragment(fillPermille: fill)
            : .chosen(copy: chosen.count, fillPermille: fill)
        candidates.removeAll { $0 == index }
    }

    private mutating func take(_ index: Int) {
        chosen.append(index)
        countCopies(1, at: index)
        guard isCoded || request.policy.isEverywhere else { return }
        let (taken, host) = (domain(of: index), peers[index].host)
        let neighbors = candidates.filter { $0 != index && domain(of: $0) == taken }
        for neighbor in neighbors {
            verdicts[neighbor] =
                isCoded
                ? .hostHasFragment(host: host ?? "\(peers[index].owner)") : .hostUsed(host: host)
        }
        candidates.removeAll { neighbors.contains($0) }
    }

    /// Counts copies for all peers of the same zone, and for those of the same host. Peers without a
    /// zone share one, so that they never count as apart for want of a tag; nobody shares the host of
    /// a peer without one.
    private mutating func countCopies(_ change: Int, at index: Int) {
        // Where everybody takes a copy nobody is compared.
        guard !request.policy.isEverywhere else { return }
        let added = CollectionOfOne(peers[index].site)
        for other in peers.indices {
            crowding[other].add(Crowding(at: peers[other].site, among: added), times: change)
        }
    }

    // MARK: - Verdicts

    /// Compares whoever is left with the last peer picked, as things stood before that pick.
    private mutating func finishedVerdicts() -> [PeerVerdict] {
        if let last = chosen.last, verdicts[last] != .kept {
            countCopies(-1, at: last)
            for candidate in candidates { verdicts[candidate] = lostTo(last, candidate) }
        } else {
            // Kept peers alone are enough copies: nothing was compared.
            for candidate in candidates { verdicts[candidate] = .tieLost }
        }
        return peers.indices.map { index in
            guard let verdict = verdicts[index] else {
                preconditionFailure("every peer has a verdict")
            }
            return PeerVerdict(peer: peers[index].peer, verdict: verdict)
        }
    }

    private func lostTo(_ last: Int, _ candidate: Int) -> Verdict {
        switch compare(candidate, last) {
        case .zone: .zoneUsed(zone: peers[candidate].zone)
        case .host: .hostUsed(host: peers[candidate].host)
        case .fill:
            .fuller(
                fillPermille: fillPermille(candidate), lastChosenPermille: fillPermille(last))
        case .tie: .tieLost
        }
    }
}
