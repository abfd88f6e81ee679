/// The distribution of votes over hosts.
struct VoterSpread {
    private let votesByHost: [String: Int]

    init(_ voters: [VoterCandidate]) {
        votesByHost = Dictionary(grouping: voters, by: \.host).mapValues(\.count)
    }

    /// The candidate to add next: fewest failed attempts, then fewest votes on its host.
    func best(of candidates: [VoterCandidate]) -> VoterCandidate? {
        candidates.min { rank($0) < rank($1) }
    }

    /// Whether moving a vote from the busiest host to `candidate` evens out the distribution.
    func isImproved(by candidate: VoterCandidate) -> Bool {
        votesByHost[candidate.host, default: 0] + 1 < mostVotes
    }

    func isOnBusiestHost(_ voter: VoterCandidate) -> Bool {
        votesByHost[voter.host] == mostVotes
    }

    private var mostVotes: Int { votesByHost.values.max() ?? 0 }

    private func rank(_ candidate: VoterCandidate) -> (Int, Int) {
        (candidate.failureCount, votesByHost[candidate.host, default: 0])
    }
}
