import EtcdClient

/// etcd's members, matched with the candidates. See `VoterPlan.next` for the inputs.
struct VoterRoster {
    let members: [EtcdMember]
    let own: UInt64
    /// The target number of voters.
    let wanted: Int
    /// The number of hosts with a candidate that is not demoted.
    let hostCount: Int
    private let candidates: [VoterCandidate]
    private let passed: Set<UInt64>

    init(members: [EtcdMember], candidates: [VoterCandidate], own: UInt64, passed: Set<UInt64>) {
        var ordered = candidates.sorted { $0.peer < $1.peer }
        if ordered.allSatisfy(\.isDemoted) {
            // The other peers were removed, and the cluster needs a voter.
            for index in ordered.indices { ordered[index].isDemoted = false }
        }
        let sites = ordered.filter { !$0.isDemoted }.map(\.site)
        self.members = members
        self.candidates = ordered
        self.own = own
        self.passed = passed
        wanted = VoterPlan.wantedCount(sites: sites)
        hostCount = Set(sites.map(\.host)).count
    }

    /// The voters that are not leaving.
    var voters: [EtcdMember] { members.filter { !$0.isLearner && !isLeaving($0) } }
    var learner: EtcdMember? { members.first(where: \.isLearner) }
    /// The candidates behind `voters`.
    var seated: [VoterCandidate] { voters.compactMap(candidate(of:)) }
    var spread: VoterSpread { VoterSpread(seated) }

    /// The candidates that can be added.
    var free: [VoterCandidate] {
        candidates.filter { candidate in
            // Whoever decides is a member, also where its address is no longer the one it votes under.
            candidate.isUp && !candidate.isDemoted
                && !members.contains {
                    $0.peerURLs.contains(candidate.peerURL)
                        || $0.id == own && $0.name == candidate.peer.description
                }
        }
    }

    func candidate(of member: EtcdMember) -> VoterCandidate? {
        let there = candidates.filter { member.peerURLs.contains($0.peerURL) }
        // A peer may have come in the place of another one, which is down for good. One that only says so takes no
        // vote from whoever is there.
        let up = there.filter(\.isUp)
        let found = up.first { $0.peer.description == member.name } ?? up.first ?? there.first
        guard let found, member.name.isEmpty || member.name == found.peer.description else {
            return nil
        }
        return found
    }

    /// Whether a member is demoted, or is the leader and no longer a candidate.
    func isLeaving(_ member: EtcdMember) -> Bool {
        guard member.id == own else { return candidate(of: member)?.isDemoted == true }
        // One whose address has changed is a candidate by its name.
        return !candidates.contains { $0.peer.description == member.name && !$0.isDemoted }
    }

    /// Omits the leader and the members to leave as they are.
    func removable(_ members: [EtcdMember]) -> [EtcdMember] {
        members.filter { $0.id != own && !passed.contains($0.id) }
    }
}
