import Multiformats
import Pinset
import ShardStorage

/// What the repairing peer knows in addition to the replicated state.
struct PeerView: Sendable {
    private struct Absence: Sendable {
        let status: PeerStatus
        let since: Duration
    }

    /// How long other targets are preferred to one that failed.
    private static let avoidanceDuration = Duration.seconds(600)

    let local: PeerID
    /// Local files that the state does not list and that their shards may need.
    var kept: Set<ShardCopyID> = []
    var unreachable: Set<PeerID> = []
    /// Peers whose files no longer count: expired ones, and draining ones that are down.
    private(set) var lost: Set<PeerID> = []
    /// Peers that have been down for the grace period.
    private var expired: Set<PeerID> = []
    private let gracePeriod: Duration
    /// Timed by the local clock, because the clocks recorded in the state may be wrong.
    private var absences: [PeerID: Absence] = [:]
    private var avoidedUntil: [PeerID: Duration] = [:]

    init(local: PeerID, gracePeriod: Duration) {
        self.local = local
        self.gracePeriod = gracePeriod
    }

    mutating func observe(_ state: PinsetState, at now: Duration) {
        var current: [PeerID: Absence] = [:]
        for member in state.members where member.status != .up {
            // A different status means that the peer was up in between.
            let known = absences[member.peer].flatMap { $0.status == member.status ? $0 : nil }
            current[member.peer] = known ?? Absence(status: member.status, since: now)
        }
        absences = current
        expired = Set(current.filter { now - $0.value.since >= gracePeriod }.keys)
        lost = expired.union(current.keys.filter { state.peer($0)?.isDraining == true })
        avoidedUntil = avoidedUntil.filter { $0.value > now }
    }

    mutating func avoid(_ peer: PeerID, at now: Duration) {
        avoidedUntil[peer] = now + Self.avoidanceDuration
    }

    /// Targets that failed recently. Placement prefers the emptiest peer, which may be empty because
    /// it cannot store anything.
    var avoided: Set<PeerID> { unreachable.union(avoidedUntil.keys) }

    /// Omits the avoided targets, if the others are on at least `hostCount` hosts.
    func preferred(among targets: [PeerID], hostCount: Int, in state: PinsetState) -> [PeerID] {
        let healthy = targets.filter { !avoided.contains($0) }
        return state.hostCount(of: healthy) >= hostCount ? healthy : targets
    }

    /// The open uploads of lost coordinators, if this peer is the one to abort them.
    func abandonedUploads(in state: PinsetState) -> [UploadRecord] {
        guard !expired.isEmpty, state.firstPeerUp == local else { return [] }
        return state.allOpenUploads.filter { expired.contains($0.options.coordinator) }
    }

    /// The listed local file of a shard, unless it is marked as corrupt.
    func intactCopy(of shard: CID, in state: PinsetState) -> ShardCopyID? {
        guard let copy = state.shard(shard)?.copy(on: local), copy.isGood else { return nil }
        return ShardCopyID(shard: shard, generation: copy.generation)
    }

    /// The fragments of each coded form of a shard.
    func sources(of cid: CID, in state: PinsetState) -> [FragmentSources] {
        guard let shard = state.shard(cid) else { return [] }
        return shard.codings.map {
            FragmentSources(
                $0, of: shard.description, reader: local, unreachable: unreachable, in: state)
        }
    }
}
