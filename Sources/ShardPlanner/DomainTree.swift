import Multiformats

/// The zones, hosts, daemons and disks of a cluster as numbered nodes. Node `i` is disk `i`.
struct DomainTree {
    /// The nodes above a disk.
    struct Path {
        let zone: Int
        let host: Int
        let peer: Int
    }

    let disks: [PeerCapacity]
    let root: Int
    private(set) var paths: [Path] = []
    private(set) var children: [[Int]]

    /// A host whose daemons name different zones is in the first of them.
    init(_ disks: [PeerCapacity]) {
        self.disks = disks
        root = disks.count
        children = Array(repeating: [], count: disks.count + 1)
        var zones: [String?: Int] = [:]
        var hosts: [Machine: Path] = [:]
        var peers: [PeerID: Path] = [:]
        for (index, disk) in disks.enumerated() {
            let path: Path
            if let known = peers[disk.owner] {
                path = known
            } else {
                let neighbor = hosts[disk.machine]
                let zone = neighbor?.zone ?? zones[disk.zone] ?? addNode(below: root)
                let host = neighbor?.host ?? addNode(below: zone)
                path = Path(zone: zone, host: host, peer: addNode(below: host))
                if neighbor == nil { zones[disk.zone] = zone }
                hosts[disk.machine] = path
                peers[disk.owner] = path
            }
            paths.append(path)
            children[path.peer].append(index)
        }
    }

    func tolerance(of chosen: [Int], scheme: ErasureScheme?) -> Tolerance {
        Tolerance(of: chosen.map { disks[$0].site }, scheme: scheme)
    }

    /// The number of chosen disks at or below each node.
    func counts(of chosen: [Int]) -> [Int] {
        var counts = [Int](repeating: 0, count: children.count)
        for disk in chosen { count(disk, in: &counts) }
        return counts
    }

    /// Adds the least crowded candidate of the lowest priority number, until `count` disks are chosen
    /// or none is left. Ties go to the earlier candidate.
    ///
    /// - Parameter priority: Takes a disk and the `counts` so far; `nil` excludes the disk.
    func extend(
        _ kept: [Int], to count: Int, from candidates: [Int],
        priority: (Int, [Int]) -> Int? = { _, _ in 0 }
    ) -> [Int] {
        var chosen = kept
        var counts = counts(of: kept)
        while chosen.count < count {
            var best = (disk: -1, rank: Int.max)
            for disk in candidates where counts[disk] == 0 {
                guard let first = priority(disk, counts) else { continue }
                let path = paths[disk]
                // The order of `Crowding`.
                let rank =
                    first << 60 | counts[path.host] << 40 | counts[path.zone] << 20
                    | counts[path.peer]
                if rank < best.rank { best = (disk, rank) }
                if rank == 0 { break }
            }
            guard best.disk >= 0 else { break }
            chosen.append(best.disk)
            self.count(best.disk, in: &counts)
        }
        return chosen
    }

    /// The best placement by a ranking. Ties go to the earlier candidate.
    func spread(
        _ form: ShardForm, keeping kept: [Int] = [], over candidates: [Int], by ranking: Ranking
    ) -> [Int] {
        let even = extend(kept, to: form.fileCount, from: candidates) { disk, counts in
            form.isOnePerHost && counts[paths[disk].host] > 0 ? nil : 0
        }
        guard ranking == .tolerance else { return even }
        return strengthening(even, of: form, keeping: kept, over: candidates)
    }

    /// A placement that survives more zones than the least crowded one, or else that one.
    ///
    /// - Parameter order: Sorts the candidates, the preferred ones first.
    func strengthening(
        _ even: [Int], of form: ShardForm, keeping kept: [Int], over candidates: [Int],
        order: ([Int]) -> [Int] = { $0 }
    ) -> [Int] {
        // Otherwise the least crowded placement is the strongest.
        guard form.scheme != nil, !form.isOnePerHost, children[root].count > 1 else { return even }
        let topology = Topology((kept + candidates).map { disks[$0].site }, in: .disk)
        func placements(keeping chosen: [Int]) -> PlacementSearch {
            PlacementSearch(
                form.scheme, fileCount: even.count, on: topology,
                keeping: chosen.map { disks[$0].site })
        }
        let current = tolerance(of: even, scheme: form.scheme)
        guard placements(keeping: kept).best.zones > current.zones else { return even }
        let ordered = order(candidates)
        var chosen = kept
        for count in kept.count..<even.count {
            let hosts = placements(keeping: chosen).nextHosts
            let able = ordered.filter { hosts.contains(disks[$0].machine) }
            chosen = extend(chosen, to: count + 1, from: able)
        }
        // A host with daemons in several zones can make the result worse than computed.
        let found = tolerance(of: chosen, scheme: form.scheme)
        let isStronger = found.hosts >= current.hosts && found.zones > current.zones
        return chosen.count == even.count && isStronger ? chosen : even
    }

    private func count(_ disk: Int, in counts: inout [Int]) {
        counts[disk] += 1
        counts[paths[disk].peer] += 1
        counts[paths[disk].host] += 1
        counts[paths[disk].zone] += 1
    }

    private mutating func addNode(below parent: Int) -> Int {
        children.append([])
        children[parent].append(children.count - 1)
        return children.count - 1
    }
}
