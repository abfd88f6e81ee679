/// How many failures of each kind a shard survives in the worst case.
package struct Tolerance: Hashable, Sendable {
    package var zones: Int
    package var hosts: Int
    /// Daemons, of which a host can have several.
    package var peers: Int
    package var disks: Int

    /// Whether no number is lower.
    package func covers(_ other: Tolerance) -> Bool {
        zones >= other.zones && hosts >= other.hosts && peers >= other.peers && disks >= other.disks
    }

    /// Whether the shard would be lost with one host or zone, although it need not be.
    package func losesDomain(of best: Tolerance) -> Bool {
        hosts == 0 && best.hosts > 0 || zones == 0 && best.zones > 0
    }

    /// What both survive.
    package func limited(to other: Tolerance) -> Tolerance {
        Tolerance(
            zones: min(zones, other.zones), hosts: min(hosts, other.hosts),
            peers: min(peers, other.peers), disks: min(disks, other.disks))
    }
}

extension Tolerance {
    package static let unreadable = Tolerance(zones: -1, hosts: -1, peers: -1, disks: -1)
    package static let unlimited = Tolerance(zones: .max, hosts: .max, peers: .max, disks: .max)

    /// - Parameter sites: One for each replica or fragment.
    package init(of sites: [Site], scheme: ErasureScheme?) {
        func count<Domain: Hashable>(_ domain: (Site) -> Domain) -> Int {
            Self.fatalLossCount(among: Self.fileCounts(of: sites, by: domain), of: scheme) - 1
        }
        self.init(
            zones: count { $0.zone }, hosts: count { $0.machine }, peers: count { $0.owner },
            disks: sites.count - (scheme?.dataCount ?? 1))
    }

    /// That of a shard with any number of forms, and any number of copies of each fragment.
    package init(of forms: [StoredForm]) {
        let readable = forms.filter { $0.distinctCount >= $0.dataCount }
        guard let first = readable.first else {
            self = .unreadable
            return
        }
        if readable.count == 1, first.scheme == nil || first.distinctCount == first.files.count {
            self.init(of: first.files.map(\.site), scheme: first.scheme)
            return
        }
        func count<Domain: Hashable>(_ domain: (Site) -> Domain) -> Int {
            var search = FailureSearch(readable, by: domain)
            return search.fatalLossCount() - 1
        }
        self.init(
            zones: count { $0.zone }, hosts: count { $0.machine }, peers: count { $0.owner },
            disks: count { $0.peer })
    }

    /// What either survives.
    package func raised(to other: Tolerance) -> Tolerance {
        Tolerance(
            zones: max(zones, other.zones), hosts: max(hosts, other.hosts),
            peers: max(peers, other.peers), disks: max(disks, other.disks))
    }

    /// The number of files in each domain that has any, in no particular order.
    static func fileCounts<Domain: Hashable>(of sites: [Site], by domain: (Site) -> Domain) -> [Int]
    {
        var counts = [Domain: Int](minimumCapacity: sites.count)
        for site in sites { counts[domain(site), default: 0] += 1 }
        return Array(counts.values)
    }

    /// The fewest domains, of those with these numbers of files, whose loss leaves too few files.
    static func fatalLossCount(among fileCounts: [Int], of scheme: ErasureScheme?) -> Int {
        var rest = fileCounts.sorted()
        while rest.reduce(0, +) >= scheme?.dataCount ?? 1 { rest.removeLast() }
        return fileCounts.count - rest.count
    }
}
