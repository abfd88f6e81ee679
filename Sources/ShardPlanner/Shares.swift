import Multiformats

/// The files that one shard is stored as.
package struct ShardForm: Sendable {
    let scheme: ErasureScheme?
    let fileCount: Int
    let fileByteCount: Int
    let isOnePerHost: Bool

    /// - Parameter scheme: `nil` for replicas.
    package init(
        scheme: ErasureScheme?, fileCount: Int, fileByteCount: Int, in domain: FailureDomain
    ) {
        self.scheme = scheme
        self.fileCount = fileCount
        self.fileByteCount = max(1, fileByteCount)
        isOnePerHost = scheme != nil && domain == .host
    }
}

/// How many files of a shard each zone, host, daemon and disk may take, and how many it must take so
/// that no free space is stranded (RFC 0047).
///
/// The limits keep a tolerance. If `shardCount` shards fit within them, a node's share is what it
/// would hold of those, divided by their number. A placement that gives every node the whole part
/// of its share leaves space for all the others. Decisions use only integers.
package struct Shares {
    /// What a node can hold of `x` shards: `perShard * x + fixed` files.
    private struct Term {
        var perShard = 0
        var fixed = 0

        func fileCount(of shardCount: Int) -> Int { perShard * shardCount + fixed }
    }

    /// Keeps the sums far from an overflow.
    private static let fileCountLimit = 1 << 36

    let tree: DomainTree
    let tolerance: Tolerance
    private(set) var shardCount = 0
    private let fileCount: Int
    /// By disk, the files that fit.
    private var free: [Int]
    /// By node.
    private var limits: [Int]
    private var minimums: [Int]

    /// - Parameters:
    ///   - spread: The placement whose tolerance is kept.
    ///   - candidates: The other disks that can take a file.
    /// - Returns: `nil` if no shard fits within the limits.
    init?(_ form: ShardForm, asStrongAs spread: [Int], among candidates: [Int], in tree: DomainTree)
    {
        self.tree = tree
        fileCount = spread.count
        tolerance = tree.tolerance(of: spread, scheme: form.scheme)
        guard fileCount > 0, tolerance.disks >= 0 else { return nil }
        free = Array(repeating: 0, count: tree.disks.count)
        limits = Array(repeating: 1, count: tree.children.count)
        minimums = Array(repeating: 0, count: tree.children.count)
        for disk in candidates + spread {
            // A disk that already has its file needs no space.
            free[disk] = max(
                1, min(tree.disks[disk].freeByteCount / form.fileByteCount, Self.fileCountLimit))
        }
        for path in tree.paths {
            limits[path.zone] = limit(surviving: tolerance.zones)
            limits[path.host] = form.isOnePerHost ? 1 : limit(surviving: tolerance.hosts)
            limits[path.peer] = limit(surviving: tolerance.peers)
        }
        shardCount = mostShards(of: fileCount, below: tree.root)
        guard shardCount > 0 else { return nil }
        setMinimums(below: tree.root, fileCount: fileCount, shardCount: shardCount)
    }

    /// The eligible holders that the shares prefer for a missing file of a stored shard.
    ///
    /// - Returns: `nil` if the shares do not apply, because its files exceed the limits.
    package static func targets(
        for form: ShardForm, storedOn holders: [PeerCapacity], among eligible: [PeerCapacity],
        by ranking: Ranking
    ) -> Set<PeerID>? {
        let tree = DomainTree(holders + eligible)
        let (kept, candidates) = (Array(holders.indices), Array(holders.count..<tree.disks.count))
        let spread = tree.spread(form, keeping: kept, over: candidates, by: ranking)
        guard spread.count > kept.count,
            let shares = Shares(form, asStrongAs: spread, among: candidates, in: tree),
            shares.areWithinLimits(kept)
        else { return nil }
        let counts = tree.counts(of: kept)
        let priorities = candidates.map { shares.priority(of: $0, counts) }
        guard let first = priorities.compactMap(\.self).min() else { return nil }
        return Set(zip(eligible, priorities).filter { $0.1 == first }.map(\.0.peer))
    }

    /// Whether a placement is within the limits and strands no space.
    func areMet(by chosen: [Int]) -> Bool {
        let counts = tree.counts(of: chosen)
        return counts.indices.allSatisfy { minimums[$0] <= counts[$0] && counts[$0] <= limits[$0] }
    }

    /// Completes a placement. Ties go to the earlier candidate.
    ///
    /// - Returns: The new disks, of which any first ones are spread as widely as possible, because a
    ///   small shard has its replicas on them. `nil` if the limits cannot be kept.
    func completing(_ kept: [Int], from candidates: [Int]) -> [Int]? {
        let chosen = tree.extend(kept, to: fileCount, from: candidates, priority: priority)
        guard chosen.count == fileCount, areWithinLimits(kept) else { return nil }
        return Array(tree.extend(kept, to: fileCount, from: chosen).dropFirst(kept.count))
    }

    /// By disk, the part of all shards that has a file on it. Only estimates use it.
    var diskShares: [Double] {
        var shares = [Double](repeating: 0, count: free.count)
        func divide(_ share: Double, below node: Int) {
            guard node >= tree.root else {
                shares[node] = share
                return
            }
            let weights = tree.children[node].map {
                Double(term(of: $0, shardCount).fileCount(of: shardCount))
            }
            let total = weights.reduce(0, +)
            for (child, weight) in zip(tree.children[node], weights) where weight > 0 {
                divide(share * weight / total, below: child)
            }
        }
        divide(Double(fileCount), below: tree.root)
        return shares
    }

    private func areWithinLimits(_ chosen: [Int]) -> Bool {
        zip(tree.counts(of: chosen), limits).allSatisfy { $0 <= $1 }
    }

    /// The lowest node comes first, because its files also count for the nodes above it.
    private func priority(of disk: Int, _ counts: [Int]) -> Int? {
        let path = tree.paths[disk]
        guard counts[path.peer] < limits[path.peer], counts[path.host] < limits[path.host],
            counts[path.zone] < limits[path.zone]
        else { return nil }
        if minimums[disk] > 0 { return 0 }
        if counts[path.peer] < minimums[path.peer] { return 1 }
        if counts[path.host] < minimums[path.host] { return 2 }
        return counts[path.zone] < minimums[path.zone] ? 3 : 4
    }

    private func limit(surviving failureCount: Int) -> Int {
        failureCount == 0 ? fileCount : tolerance.disks / failureCount
    }

    /// Newton's method on a concave function with few corners, from above.
    private func mostShards(of fileCount: Int, below node: Int) -> Int {
        var shardCount = Self.fileCountLimit * max(1, min(free.count, 1 << 14))
        while shardCount > 0 {
            let sum = contents(of: node, shardCount)
            if sum.fileCount(of: shardCount) >= fileCount * shardCount { break }
            shardCount = sum.fixed / (fileCount - sum.perShard)
        }
        return shardCount
    }

    private func term(of node: Int, _ shardCount: Int) -> Term {
        let sum = contents(of: node, shardCount)
        return sum.fileCount(of: shardCount) >= limits[node] * shardCount
            ? Term(perShard: limits[node]) : sum
    }

    /// The term of a node without its own limit.
    private func contents(of node: Int, _ shardCount: Int) -> Term {
        guard node >= tree.root else { return Term(fixed: free[node]) }
        var sum = Term()
        for child in tree.children[node] {
            let term = term(of: child, shardCount)
            sum.perShard += term.perShard
            sum.fixed += term.fixed
        }
        return sum
    }

    private mutating func setMinimums(below node: Int, fileCount: Int, shardCount: Int) {
        for child in tree.children[node] {
            let minimum = min(
                fileCount, term(of: child, shardCount).fileCount(of: shardCount) / shardCount)
            minimums[child] = minimum
            guard minimum > 0, child > tree.root else { continue }
            if minimum == limits[child], minimum < fileCount {
                // A node at its limit has spare space, so only its own disks decide about their shares.
                setMinimums(
                    below: child, fileCount: minimum,
                    shardCount: mostShards(of: minimum, below: child))
            } else {
                setMinimums(below: child, fileCount: fileCount, shardCount: shardCount)
            }
        }
    }
}
