import Multiformats
import ShardPlanner

/// How many hosts, or how many zones, can fail in any combination without making a root unreadable.
package struct FailureTolerance: Equatable, Sendable {
    package var hosts: Int
    /// Peers without a zone count as one zone.
    package var zones: Int
    /// `nil` unless some peer has separate disks.
    package var disks: Int?

    package init(hosts: Int, zones: Int, disks: Int? = nil) {
        self.disks = disks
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
            fragments: fragments(of: coding).count { $0.hasGoodCopy(outside: offline) })
    }

    /// `nil` if the shard is unreadable.
    package func toleratedFailures(of shard: ShardRecord, offline: Set<PeerID>) -> FailureTolerance?
    {
        tolerance(of: [protection(of: shard, offline: offline)])
    }

    func tolerance(of protections: [Protection]) -> FailureTolerance? {
        guard let hosts = protections.map(\.hosts).min(),
            let zones = protections.map(\.zones).min(),
            hosts > 0
        else { return nil }
        let disks = hasDisks ? protections.map { $0.holders - 1 }.min() : nil
        return FailureTolerance(hosts: hosts - 1, zones: zones - 1, disks: disks)
    }

    func protection(of group: PlacementGroup, offline: Set<PeerID>) -> Protection {
        let isOnline = offline.isEmpty || offline.isDisjoint(with: group.placement.holders)
        return (isOnline ? group.protection : nil)
            ?? protection(of: sample(of: group), offline: offline)
    }

    func protection(of shard: ShardRecord, offline: Set<PeerID>) -> Protection {
        let (hosts, zones) = domainStrength(of: shard, offline: offline)
        return Protection(
            holders: strength(of: shard, offline: offline), hosts: hosts, zones: zones)
    }

    /// The fewest hosts, and zones, whose loss makes the strongest form of a shard unreadable.
    func domainStrength(of shard: ShardRecord, offline: Set<PeerID>) -> (hosts: Int, zones: Int) {
        rules(for: shard, offline: offline).map(\.strength).reduce((0, 0)) {
            (max($0.0, $1.hosts), max($0.1, $1.zones))
        }
    }
}
