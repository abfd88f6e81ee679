import EtcdClient
import Foundation
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Synchronization

/// One peer decides who votes: the one whose member leads. Each look is from the beginning, so nothing is
/// lost with a peer that dies half-way.
extension ManagedEtcd {
    /// Of as many looks that fail in a row, one is told of.
    private static let toldFailureCount = 15
    /// A member's file is made anew when it has this many bytes, and more than half of them for nothing.
    private static let looseByteCount = 128 << 20
    /// A learner responds only after it has received the leader's database, so its timeout grows by
    /// the transfer time at this rate.
    private static let learnerBytesPerSecond = 1 << 20

    /// Says that this peer can have a vote, and decides when its member leads, until the task is cancelled.
    package func steer(by driver: any ReplicatedState) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.steer(by: driver, isLeaving: false) }
            group.addTask {
                for await hints in await driver.effects()
                where hints.isIncomplete || hints.changes.membership {
                    self.pace.noteChange()
                }
            }
        }
    }

    /// Gives up this peer's vote after it was removed from the cluster. Until the others can agree without
    /// it, its member votes on, and where it leads, this peer goes on deciding who votes.
    package func leave(by driver: any ReplicatedState) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.steer(by: driver, isLeaving: true) }
            group.addTask { try await self.waitUntilGone() }
            try await group.next()
            group.cancelAll()
        }
    }

    private func waitUntilGone() async throws {
        var lookCount = 0
        // The others may have lost their quorum since, and say nothing.
        while try settings.hasData, !isRemoved.withLock(\.self), !(await isGone()) {
            if lookCount.isMultiple(of: Self.toldFailureCount) {
                log.log(
                    level: lookCount == 0 ? .notice : .warning,
                    """
                    this server was removed from the cluster but remains a voter until the others \
                    have quorum without it; start or remove the servers that are down
                    """)
            }
            lookCount += 1
            try await Task.sleep(for: Self.interval)
        }
    }

    private func steer(by driver: any ReplicatedState, isLeaving: Bool) async throws {
        var isKnown = isLeaving
        var learners = LearnerMonitor()
        var absences = AbsenceTracker(gracePeriod: gracePeriod)
        let start = ContinuousClock.now
        var failureCount = 0
        func note(_ error: any Error) {
            pace.noteChange()
            failureCount += 1
            // An election or a learner that has to catch up takes a moment; what takes longer is told.
            let level: Logger.Level =
                failureCount.isMultiple(of: Self.toldFailureCount) ? .warning : .debug
            log.log(level: level, "cannot update etcd membership", metadata: ["error": "\(error)"])
        }
        while true {
            do {
                if !isKnown {
                    try await announce()
                    isKnown = true
                }
                // Every peer keeps time, so that a new leader does not restart the grace period.
                let members = try await driver.read(.committed) { $0.members }
                absences.observe(members, at: .now - start)
                if isLeaving || members.contains(where: { $0.status != .up }) { pace.noteChange() }
                if let member = try await leadingMember(),
                    let step = try await nextStep(
                        by: driver, own: member, lost: absences.expired, &learners)
                {
                    if step.requiresWrite { isKnown = false }
                    try await Self.take(step, through: client, at: settings.clientURL)
                    pace.noteChange()
                    log.notice("changed etcd membership", metadata: ["step": "\(step)"])
                    if !isKnown { continue }
                }
                failureCount = 0
            } catch let error as EtcdError {
                note(error)
                await stopSupersededMember()
            } catch let error as LogError where error.isPassing {
                note(error)
            }
            try await pace.sleep(for: timers.voters)
        }
    }

    /// Keeps room in etcd while this peer's member leads, until the task is cancelled. Without room no
    /// peer can start, so this waits for none to be ready.
    ///
    /// Listing alarms is a Raft proposal that every member fsyncs, so the other members are checked
    /// only rarely unless the leader's own status gives a reason.
    func keepRoom() async throws {
        for round in 0... {
            do {
                if let own = try await leadingMember(),
                    own.hasErrors || Self.isLoose(own) || round.isMultiple(of: 30)
                {
                    try await careForSpace()
                    if own.hasErrors { pace.noteChange() }
                }
            } catch let error as EtcdError {
                log.debug("cannot check etcd's disk usage", metadata: ["error": "\(error)"])
            }
            try await pace.sleep(for: timers.voters)
        }
    }

    /// How this peer's member is doing, if it leads.
    private func leadingMember() async throws -> EtcdStatus? {
        // A peer without a vote runs no etcd.
        guard running.withLock({ $0 != nil }) else { return nil }
        let status = try await client.status(of: settings.clientURL)
        return status.leader == status.memberID && !status.isLearner ? status : nil
    }

    private func announce() async throws {
        let own = keys.voters + Array(settings.name.utf8)
        let place = Array(settings.memberURL.utf8)
        _ = try await client.transact(if: [], then: [.put(own, value: place)])
    }

    private func nextStep(
        by driver: any ReplicatedState, own: EtcdStatus, lost: Set<PeerID>,
        _ learners: inout LearnerMonitor
    ) async throws -> VoterStep? {
        let members = try await client.listMembers(at: settings.clientURL)
        await observe(members.first(where: \.isLearner), leader: own, &learners)
        let found = try await client.range(EtcdRange(.beginning(keys.voters)))
        // The keys first: who has one was a member before.
        let records = try await driver.read(.linearizable) { $0.members.map($0.summary) }
        var candidates: [VoterCandidate] = []
        for keyValue in found.keyValues {
            let name = String(decoding: keyValue.key.dropFirst(keys.voters.count), as: UTF8.self)
            guard let record = records.first(where: { $0.peer.description == name }) else {
                // It was removed from the cluster. Unless it has come back meanwhile, so is its key.
                _ = try await client.transact(
                    if: [.isUnchanged(keyValue.key, since: keyValue.modRevision)],
                    then: [.delete(keyValue.key)])
                continue
            }
            let url = String(decoding: keyValue.value, as: UTF8.self)
            var candidate = VoterCandidate(
                record, url: url, isLost: lost.contains(record.peer))
            if learners.timedOutURLs.contains(url) { candidate.status = .down }
            candidate.failureCount = learners.failureCount(of: url)
            candidates.append(candidate)
        }
        var responses: [UInt64: Bool] = [:]
        while true {
            switch VoterPlan.decide(
                members: members, candidates: candidates, own: own.memberID, responses: responses)
            {
            case .take(let step): return step
            case .probe(let member):
                responses[member.id] = await answers(member)
                if responses[member.id] == false { pace.noteChange() }
            case .wait: return nil
            }
        }
    }

    private func observe(
        _ learner: EtcdMember?, leader: EtcdStatus, _ learners: inout LearnerMonitor
    ) async {
        var responds = false
        if let learner { responds = await answers(learner) }
        let transfer = Duration.seconds(leader.fileByteCount / Self.learnerBytesPerSecond)
        let timeout = timers.learnerTimeout + transfer
        if learners.observe(learner, responds: responds, at: .now, timeout: timeout) {
            log.warning(
                "etcd learner timed out; check that server's log, etcd version and firewall",
                metadata: ["member": "\(learners.timedOutURLs.joined())"])
        }
    }

    /// Stops a local etcd left over from an interrupted join, so that the join starts afresh.
    ///
    /// A member stopped before it received the membership knows no other member, so it never learns
    /// of its removal and occupies the ports of its replacement. Call this only on a ready peer,
    /// which has verified that the other members hold its own log.
    private func stopSupersededMember() async {
        guard let current = running.withLock({ $0 }) else { return }
        let others = client.endpoints.filter { $0 != settings.clientURL }
        guard let members = await Self.currentMembers(by: others, through: client, keys, log),
            let own = members.first(where: { $0.peerURLs.contains(settings.memberURL) }),
            own.isLearner, own.name.isEmpty, own.id != current.joinedID
        else { return }
        log.notice("restarting an interrupted etcd join")
        current.child.send(signal: SIGKILL)
    }

    /// Whether a member is there, and knows who leads.
    func answers(_ member: EtcdMember) async -> Bool {
        guard let url = member.clientURLs.first else { return false }
        do {
            return try await client.status(of: url).leader != 0
        } catch {
            log.debug("etcd member is unreachable", metadata: ["error": "\(error)"])
            return false
        }
    }

    /// - Throws: `EtcdError` also when a member that was to get a vote does not answer.
    ///
    /// - Parameter leader: The base URL of the member that decides.
    package static func take(
        _ step: VoterStep, through client: EtcdClient, at leader: String
    ) async throws {
        switch step {
        case .addLearner(let candidate): try await client.addLearner(peerURL: candidate.peerURL)
        case .promote(let member):
            // etcd goes by what a learner has taken, also when it has gone since.
            guard let url = member.clientURLs.first else {
                throw EtcdError.unreachable(
                    cause: "learner \(member.peerURLs.joined()) has not started yet")
            }
            _ = try await client.status(of: url)
            try await client.promote(member.id)
        case .remove(let member): try await client.remove(member.id, at: leader)
        case .handOver(let member): try await client.lead(by: member.id, at: leader)
        }
    }

    private static func isLoose(_ status: EtcdStatus) -> Bool {
        status.fileByteCount > looseByteCount && status.usedByteCount < status.fileByteCount / 2
    }

    /// One member at a time: it answers nothing while its file is made anew.
    private func careForSpace() async throws {
        let members = try await client.listMembers(at: settings.clientURL)
        let full = Set(try await client.membersWithoutSpace())
        if !full.isEmpty {
            let revision = try await client.status(of: settings.clientURL).revision
            log.error("etcd quota exceeded; compacting and defragmenting")
            do {
                try await client.compact(through: revision)
            } catch EtcdError.refused {
                // It was compacted up to there already.
            }
        }
        for url in members.compactMap(\.clientURLs.first) {
            do {
                let status = try await client.status(of: url)
                guard Self.isLoose(status) || !full.isEmpty else { continue }
                log.notice("defragmenting etcd", metadata: ["member": "\(url)"])
                try await client.defragment(url)
            } catch let error as EtcdError {
                // The others need it no less.
                log.debug("etcd member is unreachable", metadata: ["error": "\(error)"])
            }
        }
        for member in full { try await client.clearAlarm(of: member) }
    }
}
