import IngestAPI
import Multiformats
import Pinset

extension HealthModel {
    /// One issue for each peer and cause, however many of the peer's disks are affected.
    var drainIssues: [HealthIssue] {
        let byPeer = Dictionary(grouping: observed.drainStalls) {
            record($0.peer)?.owner ?? $0.peer
        }
        return byPeer.sorted { $0.key < $1.key }.flatMap { peer, stalls in
            DrainStall.Cause.allCases.compactMap { cause in
                let selected = stalls.filter { $0.cause == cause }
                return selected.isEmpty ? nil : drainIssue(of: peer, selected, cause)
            }
        }
    }

    private func drainIssue(of peer: PeerID, _ stalls: [DrainStall], _ cause: DrainStall.Cause)
        -> HealthIssue
    {
        let holders = stalls.compactMap { record($0.peer) }
        let own = observed.holders.filter { $0.owner == peer }
        let isWholePeer = own.allSatisfy(\.isDraining)
        let count = stalls.reduce(0) { $0 + $1.shardCount }
        // Several disks can have files of one shard.
        let (target, held) = own.allSatisfy(\.isMember) ? ("peer", "shard") : ("disk", "file")
        let remedy =
            switch cause {
            case .allocations:
                "allow other peers with `ingest-cli pin update ROOT --no-allocations`"
            case .noTarget: "start or add \(target)s, add capacity, lower the replication factor"
            }
        let roots = stalls.reduce(into: [CID: String]()) {
            $0.merge($1.roots) { first, _ in first }
        }
        var seen: Set<String> = []
        let drafts = stalls.flatMap(\.drafts).filter { seen.insert($0).inserted }
        return HealthIssue(
            code: .drainStalled,
            message: "the drain of \(isWholePeer ? label(peer) : subject(holders, of: peer)) is "
                + "stalled: no eligible \(target) for \(count.counting(held))",
            remedy: remedy
                + ", or cancel the drain with `ingest-cli \(isWholePeer ? "peers" : "disks") undrain`"
                + (drafts.isEmpty ? "" : "; " + Self.draftRemedy(for: .drainStalled)),
            peers: [peer], holders: holders,
            roots: roots.map { NamedRoot(cid: $0.key.description, name: $0.value) }, drafts: drafts)
    }
}
