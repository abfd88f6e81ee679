import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

/// What the repairing daemon knows in addition to the replicated state.
struct PeerView: Sendable {
    /// How long other targets are preferred to one that failed.
    private static let avoidanceDuration = Duration.seconds(600)

    let member: PeerID
    /// The holder whose job is being decided: the data directory or a disk.
    var local: PeerID
    /// Local files that the state does not list and that their shards may need.
    var keptByHolder: [PeerID: Set<ShardCopyID>] = [:]
    var unreachable: Set<PeerID> = []
    /// Holders whose files no longer count: expired or replaced ones, and draining ones that are down.
    private(set) var lost: Set<PeerID> = []
    private var absences: AbsenceTracker
    private var avoidedUntil: [PeerID: Duration] = [:]

    init(member: PeerID, gracePeriod: Duration) {
        self.member = member
        local = member
        absences = AbsenceTracker(gracePeriod: gracePeriod)
    }

    var isMember: Bool { local == member }

    var kept: Set<ShardCopyID> { keptByHolder[local] ?? [] }

    mutating func observe(_ state: PinsetState, at now: Duration) {
        let down = state.downPeers.compactMap { state.peer($0) }
        absences.observe(down, at: now)
        lost = absences.expired.union(down.filter { $0.isDraining || $0.isReplaced }.map(\.peer))
        avoidedUntil = avoidedUntil.filter { $0.value > now }
    }

    mutating func avoid(_ peer: PeerID, at now: Duration) {
        avoidedUntil[peer] = now + Self.avoidanceDuration
    }

    /// Targets that failed recently. Placement prefers the emptiest peer, which may be empty because
    /// it cannot store anything.
    var avoided: Set<PeerID> { unreachable.union(avoidedUntil.keys) }

    /// Omits the avoided targets, if the others are in at least `domainCount` failure domains.
    func preferred(among targets: [PeerID], domainCount: Int, in state: PinsetState) -> [PeerID] {
        let healthy = targets.filter { !avoided.contains($0) }
        return state.domainCount(of: healthy) >= domainCount ? healthy : targets
    }

    /// The uploads of lost coordinators, if this peer is the one to release them. A resumable upload
    /// loses only its reservations.
    func abandonedUploads(in state: PinsetState) -> [UploadRecord] {
        let expired = absences.expired
        guard !expired.isEmpty, state.firstPeerUp == member else { return [] }
        return state.allOpenUploads.filter {
            expired.contains($0.options.coordinator)
                && ($0.lease == nil || state.holdsReservations($0.id))
        }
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
