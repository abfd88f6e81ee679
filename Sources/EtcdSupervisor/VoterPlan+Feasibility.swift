import EtcdClient

extension VoterPlan {
    package enum Decision: Equatable, Sendable {
        case take(VoterStep)
        /// Check whether the member responds and knows a leader, then decide again.
        case probe(EtcdMember)
        case wait
    }

    /// Picks the first step that keeps quorum. etcd checks that only for members it considers healthy.
    ///
    /// - Parameter responses: The results of earlier probes, by member ID.
    package static func decide(
        members: [EtcdMember], candidates: [VoterCandidate], own: UInt64, responses: [UInt64: Bool]
    ) -> Decision {
        var passed: Set<UInt64> = []
        while let step = next(members: members, candidates: candidates, own: own, passing: passed) {
            // A majority of these must respond.
            let needed: [EtcdMember]
            switch step {
            case .addLearner, .promote: return .take(step)
            case .handOver(let member):
                needed = [member]
                passed.insert(member.id)
            case .remove(let member):
                if member.isLearner { return .take(step) }
                needed = members.filter { !$0.isLearner && $0.id != member.id }
                passed.insert(member.id)
            }
            if let member = needed.first(where: { responses[$0.id] == nil }) {
                return .probe(member)
            }
            let responding = needed.count { responses[$0.id] == true }
            if responding * 2 > needed.count { return .take(step) }
        }
        return .wait
    }
}

extension VoterStep {
    /// Whether a write must follow, even if the step's response is lost. Members persist the commit
    /// index only with the next entry, so a crash before it would restore the previous voters.
    package var requiresWrite: Bool {
        switch self {
        case .promote, .remove: true
        case .addLearner, .handOver: false
        }
    }
}
