/// The distribution of votes over hosts and zones.
struct VoterSpread {
    private let voters: [VoterCandidate]

    init(_ voters: [VoterCandidate]) {
        self.voters = voters
    }

    /// The number of other voters on a candidate's host and in its zone. Hosts are compared first.
    func crowding(of candidate: VoterCandidate) -> (host: Int, zone: Int) {
        let others = voters.filter { $0.peer != candidate.peer }.map(\.site)
        return (
            others.count { $0.host == candidate.site.host },
            others.count { $0.zone == candidate.site.zone }
        )
    }

    /// The candidate to add next: fewest failed attempts, then least crowded.
    func best(of candidates: [VoterCandidate]) -> VoterCandidate? {
        candidates.min { rank($0) < rank($1) }
    }

    /// Whether moving the vote of `voter` to `candidate` evens out the distribution.
    func isImproved(replacing voter: VoterCandidate, with candidate: VoterCandidate) -> Bool {
        removing(voter).crowding(of: candidate) < crowding(of: voter)
    }

    /// Whether `candidate` can take the vote of `voter` without concentrating votes on a host.
    func allows(replacing voter: VoterCandidate, with candidate: VoterCandidate) -> Bool {
        removing(voter).crowding(of: candidate).host <= crowding(of: voter).host
    }

    private func removing(_ voter: VoterCandidate) -> VoterSpread {
        VoterSpread(voters.filter { $0.peer != voter.peer })
    }

    private func rank(_ candidate: VoterCandidate) -> (Int, Int, Int) {
        let (host, zone) = crowding(of: candidate)
        return (candidate.failureCount, host, zone)
    }
}
