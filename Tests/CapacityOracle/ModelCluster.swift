import Multiformats
import SeededRandom
import ShardPlanner

/// Disks that the real allocator fills, and an independent bound on what they can hold.
package struct ModelCluster: CustomStringConvertible {
    package static let fileByteCount = 128 << 20

    package var disks: [PeerCapacity] = []
    package let policy: AllocationPolicy
    package let domain: FailureDomain

    /// - Parameters:
    ///   - servers: The sizes of their disks, in files.
    ///   - redundancy: Such as `3` or `4+2`.
    package init(
        servers: [[Int]], _ redundancy: String, in domain: FailureDomain = .disk,
        zone: (Int) -> Int = { _ in 0 }
    ) throws {
        self.domain = domain
        policy = try AllocationPolicy(
            Int(redundancy).map { .replicas(min: $0, max: $0) }
                ?? .erasure(ErasureScheme(parsing: redundancy)))
        var keys = SeededGenerator(seed: 1)
        for (number, sizes) in servers.enumerated() {
            let (owner, label) = (try PeerID(publicKey: keys.bytes(32)), "z\(zone(number))")
            disks += try sizes.map {
                PeerCapacity(
                    peer: try PeerID(publicKey: keys.bytes(32)),
                    capacityByteCount: $0 * Self.fileByteCount,
                    zone: label, host: "s\(number)", owner: owner)
            }
        }
        disks.sort { $0.peer < $1.peer }
    }

    /// A cluster with space for at least 50 files on each disk. Odd seeds have strongly skewed sizes.
    package init(seed: UInt64, serverLimit: Int = 40, diskLimit: Int = 12) throws {
        var random = SeededGenerator(seed: seed)
        func number(_ range: ClosedRange<Int>) -> Int { .random(in: range, using: &random) }
        // Few servers leave the allocator the least freedom.
        let serverCount = number(1...(number(0...4) == 0 ? serverLimit : min(8, serverLimit)))
        let usualCount = number(1...diskLimit)
        let servers = (0..<serverCount).map { _ -> [Int] in
            let factor = seed % 2 == 1 && number(0...2) == 0 ? number(3...10) : 1
            let count = number(0...2) == 0 ? number(1...diskLimit) : usualCount
            return (0..<count).map { _ in
                factor * number(50...100) * (seed % 2 == 1 && number(0...7) == 0 ? 4 : 1)
            }
        }
        let domain: FailureDomain = number(0...3) == 0 ? .host : .disk
        let places = domain == .host ? serverCount : servers.joined().count
        let forms = [
            "1", "2", "3", "2+1", "2+2", "3+2", "4+2", "4+2", "6+3", "8+3", "8+4", "8+4", "10+4",
        ].filter {
            $0.split(separator: "+").compactMap { Int($0) }.reduce(0, +) <= places
        }
        let (zoneCount, isEven) = (number(0...1) == 0 ? 1 : number(2...5), number(0...1) == 0)
        try self.init(servers: servers, forms[number(0...forms.count - 1)], in: domain) {
            // With every third seed, a cluster of equal zones has grown in only one of them.
            if seed % 3 == 0 { return $0 < zoneCount ? $0 : 0 }
            return isEven ? $0 % zoneCount : number(1...zoneCount)
        }
        guard number(0...1) == 0 else { return }
        for index in disks.indices {
            disks[index].usedByteCount = number(0...2 * disks[index].capacityByteCount)
            disks[index].capacityByteCount += disks[index].usedByteCount / 16 * 17
        }
    }

    package var description: String {
        let servers = Dictionary(grouping: disks) { "\($0.zone ?? "")/\($0.host ?? "")" }.sorted {
            $0.key < $1.key
        }
        return "\(policy.redundancy) in the domain \(domain) on "
            + servers.map { "\($0) \($1.map { $0.freeByteCount / Self.fileByteCount })" }.joined(
                separator: ", ")
    }

    private var dataCount: Int { policy.erasure?.dataCount ?? 1 }

    /// The shards that `UsableCapacity` promises with the best protection.
    package var reportedShardCount: Double {
        let shardByteCount = Self.fileByteCount * dataCount
        let usable = UsableCapacity(
            for: .init(policy, shardByteCount: shardByteCount, in: domain, by: .tolerance),
            on: disks)
        return Double(usable.protectedByteCount) / Double(shardByteCount)
    }

    /// The disks for the next shard; `nil` if it is refused.
    package func choice(_ number: Int, withShares: Bool) -> [Int]? {
        let rules =
            domain == .disk
            ? (withShares ? AllocationRules.sharingHostsByTolerance : AllocationRules.sharingHosts)
            : (withShares ? AllocationRules.withShares : AllocationRules.hostsFirst)
        let request = AllocationRequest(
            upload: UploadID(high: 1, low: 2), shardNumber: number,
            shardByteCount: Self.fileByteCount,
            policy: policy, rulesVersion: rules)
        return (try? allocate(request, among: disks))?.chosen.compactMap { id in
            disks.firstIndex { $0.peer == id }
        }
    }

    package mutating func store(on chosen: [Int]) {
        for index in chosen { disks[index].usedByteCount += Self.fileByteCount }
    }

    /// The host and zone failures that a shard on these disks survives.
    package func survived(on chosen: [Int]) -> (hosts: Int, zones: Int) {
        func count(_ label: (PeerCapacity) -> String?) -> Int {
            var left = chosen.count
            return Dictionary(grouping: chosen) { label(disks[$0]) }.values.map(\.count).sorted(
                by: >
            ).count {
                left -= $0
                return left >= dataCount
            }
        }
        return (count { $0.host }, count { $0.zone })
    }

    /// Stores shards until one would survive less than the first.
    ///
    /// - Parameter stride: Every so many decisions are compared with those of the rules without shares.
    package func fill(withShares: Bool, comparingEvery stride: Int = 1) -> (
        shardCount: Int, weakerCount: Int
    ) {
        let best = survived(on: choice(0, withShares: withShares) ?? [])
        var cluster = self
        var result = (shardCount: 0, weakerCount: 0)
        while let chosen = cluster.choice(result.shardCount, withShares: withShares) {
            let found = survived(on: chosen)
            if withShares, result.shardCount % stride == 0 {
                let other = survived(on: cluster.choice(result.shardCount, withShares: false) ?? [])
                if found.hosts < other.hosts || found.zones < other.zones {
                    result.weakerCount += 1
                }
            }
            guard found.hosts >= best.hosts, found.zones >= best.zones else { break }
            cluster.store(on: chosen)
            result.shardCount += 1
        }
        return result
    }

    /// The most shards that fit within the limits of the best protection; 0 if no limits describe it.
    package var possibleShardCount: Int {
        let best = survived(on: choice(0, withShares: true) ?? [])
        let fileCount = policy.redundancy.targetFileCount
        let limit = { (failures: Int) in
            failures == 0 ? fileCount : (fileCount - dataCount) / failures
        }
        let hostLimit = domain == .host && policy.erasure != nil ? 1 : limit(best.hosts)
        func fits(_ count: Int) -> Bool {
            var network = FlowNetwork()
            for (index, disk) in disks.enumerated() {
                let (zone, host) = (disk.zone ?? "", disk.host ?? "")
                network.connect("shards", zone, capacity: limit(best.zones) * count)
                network.connect(zone, host, capacity: hostLimit * count)
                network.connect(host, "\(index)", capacity: count)
                network.connect(
                    "\(index)", "stored", capacity: disk.freeByteCount / Self.fileByteCount)
            }
            return network.maximumFlow(from: "shards", to: "stored") >= fileCount * count
        }
        var (low, high) = (
            0, disks.reduce(0) { $0 + $1.freeByteCount / Self.fileByteCount } / fileCount
        )
        // The upper end is the usual answer.
        if fits(high) { return high }
        while low < high {
            let middle = (low + high + 1) / 2
            if fits(middle) { low = middle } else { high = middle - 1 }
        }
        return low
    }
}
