import EtcdClient

/// One change of who votes. Each is repeated without harm, so whoever is killed in between leaves nothing
/// that the next look does not see.
package enum VoterStep: Equatable, Sendable, CustomStringConvertible {
    case addLearner(VoterCandidate)
    /// Refused by etcd until the learner has followed far enough; then it is asked again.
    case promote(EtcdMember)
    case remove(EtcdMember)
    /// Has another member lead, so that it can remove the one that led.
    case handOver(EtcdMember)

    package var description: String {
        switch self {
        case .addLearner(let candidate): "add \(candidate.peer) as a learner"
        case .promote(let member): "promote \(member.name) to voter"
        case .remove(let member):
            "remove \(member.name.isEmpty ? member.peerURLs.joined() : member.name)"
        case .handOver(let member): "transfer leadership to \(member.name)"
        }
    }
}

/// Decides who votes. RFC 0008 has the states and the reasons.
package enum VoterPlan {
    /// One, three or five voters: two tolerate no more failures than one, and are more that may fail.
    package static func wantedCount(candidates: Int) -> Int {
        candidates >= 5 ? 5 : candidates >= 3 ? 3 : 1
    }

    /// The target number of voters. With three or more hosts, a labeled host counts once. Three
    /// voters replace five if only three can survive the loss of any host, or of any zone, as with a
    /// distribution of 3, 1 and 1.
    ///
    /// - Parameter sites: One for each candidate that is not demoted.
    package static func wantedCount(sites: [VoterSite]) -> Int {
        let hosts = Dictionary(grouping: sites, by: \.host)
        guard hosts.count >= 3 else { return wantedCount(candidates: sites.count) }
        var seatsByZone: [String?: Int] = [:]
        for peers in hosts.values {
            let seats = peers.contains(where: \.countsOnce) ? 1 : min(peers.count, 2)
            seatsByZone[peers[0].zone, default: 0] += seats
        }
        let zoneLimit = seatsByZone.count >= 3 ? 2 : Int.max
        return wantedCount(candidates: seatsByZone.values.reduce(0) { $0 + min($1, zoneLimit) })
    }

    /// The next change, or `nil` when all is as it should be or has to wait for somebody.
    ///
    /// - Parameters:
    ///   - members: As etcd lists them.
    ///   - candidates: Members of the cluster that run an etcd.
    ///   - own: The member of the peer that decides: it leads, and does not remove itself. One that is no
    ///     candidate is about to leave.
    ///   - passed: Members to leave as they are: one that is to lead does not answer, or without one
    ///     that is to go the others would have no quorum.
    package static func next(
        members: [EtcdMember], candidates: [VoterCandidate], own: UInt64,
        passing passed: Set<UInt64> = []
    ) -> VoterStep? {
        let roster = VoterRoster(members: members, candidates: candidates, own: own, passed: passed)
        return roster.handOver ?? roster.removal ?? roster.learnerStep ?? roster.resizing
            ?? roster.move
    }
}

/// The steps that may apply to a roster, in the order of their priority.
extension VoterRoster {
    fileprivate var handOver: VoterStep? {
        guard members.contains(where: { $0.id == own && isLeaving($0) }) else { return nil }
        let heirs = removable(voters).filter { candidate(of: $0) != nil }
        // One that is drained decides no worse.
        return (heirs.first { candidate(of: $0)?.isUp == true } ?? heirs.first).map {
            .handOver($0)
        }
    }

    fileprivate var removal: VoterStep? {
        let others = removable(members)
        // Who was removed from the cluster, or has moved, votes no longer.
        let stray = others.first { candidate(of: $0) == nil }
        // A demoted voter stays until its successor votes, unless it is in that one's way.
        let demoted = others.first {
            isLeaving($0)
                && ($0.isLearner || voters.count >= wanted || candidate(of: $0)?.isDown == true)
        }
        return (stray ?? demoted ?? replaceableVoter).map { .remove($0) }
    }

    /// etcd adds no member while a voter is down, so a lost voter is removed before its successor is
    /// added. That never raises the number of live voters that quorum needs.
    private var replaceableVoter: EtcdMember? {
        guard !seated.contains(where: { $0.status == .down }) else { return nil }
        let spares = free.filter { $0.failureCount == 0 }
        return removable(voters).first { member in
            guard let lost = candidate(of: member), lost.status == .lost else { return false }
            return spares.contains { spread.allows(replacing: lost, with: $0) }
        }
    }

    fileprivate var learnerStep: VoterStep? {
        guard let learner else { return nil }
        guard let new = candidate(of: learner), new.isUp else { return .remove(learner) }
        if mayMoveVote(to: new) { return .promote(learner) }
        // It would be in the way of others: there is one learner at a time.
        guard voters.count < wanted else { return .remove(learner) }
        // An even number of voters is left at once: who makes it odd again must be there.
        return voters.count.isMultiple(of: 2) || !free.isEmpty ? .promote(learner) : nil
    }

    fileprivate var resizing: VoterStep? {
        guard learner == nil, voters.count != wanted else { return nil }
        return voters.count < wanted
            ? newcomer.map { .addLearner($0) } : surplusVoter.map { .remove($0) }
    }

    private var newcomer: VoterCandidate? {
        if voters.count.isMultiple(of: 2) { return spread.best(of: free) }
        // An odd number grows by two. The less reliable candidate goes first, so that its
        // failure does not leave an even number.
        guard let first = addition(to: seated), let second = addition(to: seated + [first]) else {
            return nil
        }
        return second.failureCount > first.failureCount ? second : first
    }

    /// The best further voter. A host that counts once gets no second vote.
    private func addition(to voters: [VoterCandidate]) -> VoterCandidate? {
        let spread = VoterSpread(voters)
        return spread.best(
            of: free.filter {
                !voters.contains($0)
                    && (hostCount < 3 || !$0.site.countsOnce || spread.crowding(of: $0).host == 0)
            })
    }

    private var surplusVoter: EtcdMember? {
        let others = removable(voters)
        func crowding(_ member: EtcdMember) -> (Int, Int) {
            candidate(of: member).map(spread.crowding) ?? (0, 0)
        }
        return others.first { candidate(of: $0)?.isUp == false }
            ?? others.reversed().max { crowding($0) < crowding($1) }
    }

    fileprivate var move: VoterStep? {
        guard learner == nil else { return nil }
        return spread.best(of: free.filter(mayMoveVote)).map { .addLearner($0) }
    }

    /// A vote moves by adding a voter and then removing one, and only while all are up.
    private func mayMoveVote(to new: VoterCandidate) -> Bool {
        voters.count == wanted && seated.count(where: \.isUp) == wanted
            && voters.filter { $0.id != own }.compactMap(candidate(of:))
                .contains { spread.isImproved(replacing: $0, with: new) }
    }
}
