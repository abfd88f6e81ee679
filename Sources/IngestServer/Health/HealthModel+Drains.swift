import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension HealthModel {
    /// For a holder whose files no drain can rebuild.
    static let lossRemedy =
        "follow \"Recover a dataset with lost shards\" in the manual, because the online disks "
        + "cannot rebuild its files"

    /// One issue for each peer and cause, however many of the peer's disks are affected.
    var drainIssues: [HealthIssue] {
        if case let impossible = lossIssues, !impossible.isEmpty { return impossible }
        let byPeer = Dictionary(grouping: observed.drainStalls) {
            record($0.peer)?.owner ?? $0.peer
        }
        let stalled = byPeer.sorted { $0.key < $1.key }.flatMap { peer, stalls in
            DrainStall.Cause.allCases.compactMap { cause in
                let selected = stalls.filter { $0.cause == cause }
                return selected.isEmpty ? nil : drainIssue(of: peer, selected, cause)
            }
        }
        return stalled.isEmpty ? shortfallIssues : stalled
    }

    /// Drains of offline holders that have files of unreadable shards.
    private var lossIssues: [HealthIssue] {
        let needed = observed.holders.filter {
            $0.isDraining && $0.copyCount > 0 && observed.irreplaceable.contains($0.peer)
        }
        return byPeer(needed).map { peer, holders in
            HealthIssue(
                code: .drainStalled,
                message:
                    "the drain of \(isDraining(peer) ? label(peer) : subject(holders, of: peer)) cannot finish: "
                    + "some of its shards are unreadable",
                remedy: "start the offline servers and mount the offline disks, or "
                    + Self.lossRemedy,
                peers: [peer], holders: holders)
        }
    }

    /// Drains that still move, but will stall.
    private var shortfallIssues: [HealthIssue] {
        guard observed.drainShortfallByteCount > 0 else { return [] }
        return byPeer(observed.holders.filter { $0.isDraining && $0.copyCount > 0 }).map {
            peer, holders in
            HealthIssue(
                code: .drainStalled,
                message:
                    "the drain of \(isDraining(peer) ? label(peer) : subject(holders, of: peer)) cannot finish: "
                    + "it needs \(ByteCountText.text(observed.drainShortfallByteCount)) more free space",
                remedy: "add capacity, delete data, or cancel the drain with",
                command: cancellation(of: holders, on: peer), peers: [peer], holders: holders)
        }
    }

    private func isDraining(_ peer: PeerID) -> Bool {
        observed.holders.allSatisfy { $0.owner != peer || $0.isDraining }
    }

    private func cancellation(of holders: [PeerRecord], on peer: PeerID) -> String? {
        let (noun, drained) = isDraining(peer) ? ("peers", record(peer)) : ("disks", holders.first)
        return drained.map { "ingest-cli \(noun) undrain \(argument(for: $0))" }
    }

    /// Why the copies that a drain has made cannot move to the peers on which they belong.
    private func explanation(ofAwaiting peers: Set<PeerID>) -> (reason: String, remedy: String) {
        if case let full = peers.filter({ !offline.contains($0) }).sorted(), !full.isEmpty {
            return (
                "space is lacking on \(labels(full))", "add space to \(labels(full)), delete data"
            )
        }
        guard peers.isEmpty else {
            return ("of the outage of \(labels(peers.sorted()))", "start \(labels(peers.sorted()))")
        }
        return ("repair finds no better place", "correct peer.host and peer.zone")
    }

    private func drainIssue(of peer: PeerID, _ stalls: [DrainStall], _ cause: DrainStall.Cause)
        -> HealthIssue
    {
        let holders = stalls.compactMap { record($0.peer) }
        let own = observed.holders.filter { $0.owner == peer }
        let count = stalls.reduce(0) { $0 + $1.shardCount }
        // Several disks can have files of one shard.
        let (target, held) = own.allSatisfy(\.isMember) ? ("server", "shard") : ("disk", "file")
        let awaited = explanation(ofAwaiting: Set(stalls.flatMap(\.awaitedPeers)))
        let remedy =
            switch cause {
            case .allocations:
                "allow other servers with `ingest-cli pin update ROOT --no-allocations`"
            case .noTarget:
                "start or add \(target)s, add capacity, choose a redundancy that fits with "
                    + "`ingest-cli dataset set NAME --copies auto`"
            case .lostShard:
                "follow \"Recover a dataset with lost shards\" in the manual, delete the damaged "
                    + "versions that are already removed with `ingest-cli pin rm --now --removed ROOT`"
            case .weaker:
                "\(awaited.remedy), accept the weaker protection with `ingest-cli "
                    + "\(isDraining(peer) ? "peers" : "disks") rm --accept-weaker`"
            }
        let obstacle =
            switch cause {
            case .lostShard: "\(count.counting("corrupt file")) cannot be rebuilt"
            case .weaker:
                "\(count.counting("shard")) would survive fewer server or zone failures without it, "
                    + "because \(awaited.reason)"
            case .allocations, .noTarget: "no eligible \(target) for \(count.counting(held))"
            }
        let roots = stalls.reduce(into: [CID: String]()) {
            $0.merge($1.roots) { first, _ in first }
        }
        var seen: Set<String> = []
        let drafts = stalls.flatMap(\.drafts).filter { seen.insert($0).inserted }
        return HealthIssue(
            code: .drainStalled,
            message:
                "the drain of \(isDraining(peer) ? label(peer) : subject(holders, of: peer)) is "
                + "stalled: \(obstacle)",
            remedy: remedy + (drafts.isEmpty ? "" : ", " + Self.draftRemedy(for: .drainStalled))
                + ", or cancel the drain with",
            command: cancellation(of: holders, on: peer),
            peers: [peer], holders: holders,
            roots: roots.map { NamedRoot(cid: $0.key.description, name: $0.value) }, drafts: drafts)
    }
}
