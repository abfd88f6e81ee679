import Multiformats
import ShardPlanner

/// How many hosts, or how many zones, can fail in any combination without making a root unreadable.
package struct FailureTolerance: Equatable, Sendable {
    package var hosts: Int
    /// Peers without a zone count as one zone.
    package var zones: Int

    package init(hosts: Int, zones: Int) {
        self.hosts = hosts
        self.zones = zones
    }
}

extension PinsetState {
    /// The number of further peer losses that makes a shard unreadable; 0 if it already is.
    package func strength(of shard: ShardRecord, offline: Set<PeerID> = []) -> Int {
        let replicas = shard.copies.count { $0.isGood && !offline.contains($0.peer) }
        return shard.codings.reduce(replicas) { max($0, strength(ofCoding: $1, offline: offline)) }
    }

    func strength(ofCoding coding: ShardCoding, offline: Set<PeerID>) -> Int {
        coding.scheme.strength(
            fragments: coding.fragments.count { shards[$0]?.hasGoodCopy(outside: offline) == true })
    }

    /// The tolerance of a root's weakest shard; `nil` if the root is unreadable or has no shards.
    package func toleratedFailures(of root: RootRecord, offline: Set<PeerID>) -> FailureTolerance? {
        tolerance(of: samples(of: root).map(\.shard), offline: offline)
    }

    package func toleratedFailures(of shard: ShardRecord, offline: Set<PeerID>) -> FailureTolerance?
    {
        tolerance(of: [shard], offline: offline)
    }

    func tolerance(of records: [ShardRecord], offline: Set<PeerID>) -> FailureTolerance? {
        let hosts = records.map { strength(of: $0, offline: offline, by: \.machine) }.min()
        let zones = records.map { strength(of: $0, offline: offline, by: \.zone) }.min()
        guard let hosts, let zones, hosts > 0 else { return nil }
        return FailureTolerance(hosts: hosts - 1, zones: zones - 1)
    }

    /// The fewest failure domains whose loss makes the strongest form of a shard unreadable.
    private func strength<Domain: Hashable>(
        of shard: ShardRecord, offline: Set<PeerID>, by domain: KeyPath<PeerRecord, Domain>
    ) -> Int {
        func domains(_ file: ShardRecord) -> [Domain] {
            file.copies.filter { $0.isGood && !offline.contains($0.peer) }
                .compactMap { peers[$0.peer] }.map { $0[keyPath: domain] }
        }
        var best = Set(domains(shard)).count
        for coding in shard.codings {
            let stored: [Domain] = fragments(of: coding).flatMap { domains($0).prefix(1) }
            var sizes = Dictionary(grouping: stored) { $0 }.values.map(\.count).sorted()
            let total = sizes.count
            while sizes.reduce(0, +) >= coding.scheme.dataCount { sizes.removeLast() }
            best = max(best, total - sizes.count)
        }
        return best
    }
}
