import EtcdSupervisor
import IngestAPI
import Multiformats
import Pinset

extension HealthModel {
    var consensusIssues: [HealthIssue] {
        // Without a leader every etcd member looks broken, so only the root cause is reported.
        guard observed.hasQuorum else { return [quorumLoss] }
        switch observed.voters {
        case .unmanaged: return []
        case .unknown(let cause):
            return [
                HealthIssue(
                    code: .voterUnreachable, message: "the voters cannot be listed (\(cause))",
                    remedy: "retry; if it persists, check the servers' logs for etcd errors")
            ]
        case .known(let voters):
            let ids = voters.keys.sorted()
            let broken = ids.filter { voters[$0] == false && !offline.contains($0) }
            return [shortage(among: voters), concentration(of: ids)].compactMap { $0 }
                + broken.map(unreachableVoter)
        }
    }

    var voterNotes: [String] {
        guard let voters = observed.voters.members else { return [] }
        if observed.members.count == 2, voters.count == 1 {
            return [
                "\(labels(Array(voters.keys))) is the only voter, so writes stop if it fails; "
                    + "a third server gives the cluster three voters"
            ]
        }
        if voters.count == 1, observed.members.contains(where: \.isDemoted) {
            let demoted = observed.members.filter(\.isDemoted).map(\.peer)
            return [
                "\(labels(Array(voters.keys))) is the only voter, so writes stop if it fails; "
                    + "`ingest-cli peers demote --cancel` lets \(labels(demoted)) vote again"
            ]
        }
        guard voters.count > 1, hosts.count == 1, let host = hosts.keys.first else { return [] }
        return [
            "all servers and voters run on host \(host), so the cluster stops if that host fails"
        ]
    }

    private var quorumLoss: HealthIssue {
        let missing = offline.filter { observed.voters.members?.keys.contains($0) ?? true }.sorted()
        let remedy =
            if observed.voters == .unmanaged {
                "check the external etcd (cluster.etcd) and the network connection to it"
            } else if missing.isEmpty {
                "check the voters' logs for etcd errors, and that their etcd ports are open"
            } else {
                "start or reconnect \(labels(missing)); if a majority of voters is permanently "
                    + "lost, see `ingestd recover --help`"
            }
        return HealthIssue(
            code: .noQuorum,
            message:
                "\(label(observed.observer)) has no quorum, so writes fail and its state may be stale",
            remedy: remedy, peers: missing)
    }

    private func shortage(among voters: [PeerID: Bool]) -> HealthIssue? {
        let eligible = observed.members.filter { !$0.isDemoted }
        let expected = VoterPlan.wantedCount(sites: eligible.map(site))
        guard voters.count < expected else { return nil }
        let failed = voters.filter { !$0.value || offline.contains($0.key) }.keys.sorted()
        let tolerated = max(0, (voters.count - 1) / 2 - failed.count)
        let others = eligible.map(\.peer).filter { voters[$0] == nil }
        let remedy =
            failed.isEmpty
            ? "wait a minute after a join; if it persists, check that \(labels(others)) can run "
                + "etcd (see the log), with the same etcd version as the voters and open etcd ports"
            : "etcd adds no voter while one has failed; start or replace \(labels(failed))"
        let failures = failed.isEmpty ? "voter failure" : "more voter failure"
        return HealthIssue(
            code: .tooFewVoters,
            message: "the cluster has \(voters.count.counting("voter")) instead of \(expected) and "
                + "tolerates \(tolerated.counting(failures))",
            remedy: remedy, peers: failed.isEmpty ? others : failed)
    }

    private func unreachableVoter(_ peer: PeerID) -> HealthIssue {
        HealthIssue(
            code: .voterUnreachable,
            message: "voter \(label(peer)) is up, but its etcd cannot be reached",
            remedy: "check its log, free disk space and etcd ports (9097 and 9098 by default); if "
                + "its etcd data is corrupt, stop the server, delete its etcd directory and restart it",
            peers: [peer])
    }

    /// Finds a host whose failure would cost the surviving peers their quorum.
    private func concentration(of voters: [PeerID]) -> HealthIssue? {
        guard voters.count > 1, hosts.count > 1 else { return nil }
        for (host, members) in hosts {
            let local = members.map(\.peer).filter { voters.contains($0) }
            guard local.count * 2 > voters.count else { continue }
            return HealthIssue(
                code: .votersOnOneHost,
                message: "host \(host) runs \(local.count) of \(voters.count) voters, so writes "
                    + "stop if it fails",
                remedy: "run servers on at least three hosts and set peer.host on each",
                peers: local)
        }
        return nil
    }

    private var hosts: [String: [PeerRecord]] {
        Dictionary(grouping: observed.members) { site(of: $0).host }
    }

    private func site(of member: PeerRecord) -> VoterSite {
        VoterSite(member)
    }
}
