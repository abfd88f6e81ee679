import AsyncSupport
import EtcdClient
import Multiformats
import PeerRuntime
import Pinset
import Synchronization

/// The log of several machines, over etcd: Raft gives the order, the index of a command is the
/// revision that made its key. RFC 0006 has the keys and the reasons.
///
/// Nothing here waits for ever on one member: what is sent is repeated at the others, which is safe
/// because a key is only made where there is none.
package final class EtcdLog: ClusterLog {
    /// What may take how long, and how much comes at once.
    package struct Limits: Sendable {
        /// How long an append is tried before its outcome counts as unknown.
        package var proposalTimeout = Duration.seconds(5)
        /// How long one member has for an answer.
        package var answerTimeout = Duration.seconds(2)
        /// The same for a question that changes nothing. A member that was asked while there was no
        /// leader keeps it for seconds, also when there is one again; whoever asks anew is answered.
        package var questionTimeout = Duration.seconds(1)
        /// Silence of a watch after which the log is asked whether there is news.
        package var watchSilence = Duration.seconds(3)
        /// Bytes of commands that one answer should bring while catching up.
        package var portionByteCount = 4 << 20
        /// Bytes of commands read ahead of the one who applies them, but for the last answer.
        package var bufferedByteCount = 4 << 20
        /// Keys that one transaction of a trim deletes; etcd allows 128 operations.
        package var trimCount = 100
        /// Without a renewal for this long, the other peers see a peer as gone.
        package var leaseSeconds = 10
        package var leaseRenewalInterval = Duration.seconds(10) / 3

        package init() {}
    }

    private let client: EtcdClient
    private let keys: EtcdLogKeys
    private let limits: Limits
    private let process: ProcessNonce
    private let compaction: EtcdCompaction
    private let head: EtcdLogHead
    private let newest: SharedQuery<LogIndex>
    private let feed: Mutex<EtcdLogFeed?>
    private let newestKnown: Mutex<LogIndex>
    /// As it was told last.
    private let known = Mutex<(history: LogHistory, generation: [UInt8])?>(nil)
    private let lastApplied = Mutex<(index: LogIndex, requestID: RequestID)?>(nil)
    private let isClosed = Mutex(false)

    /// - Parameters:
    ///   - namespace: Begins all keys, so that several clusters may share one etcd.
    ///   - process: Marks the key by which this peer lives.
    package init(
        client: EtcdClient, namespace: String = "ingestd", limits: Limits = Limits(),
        process: ProcessNonce = ProcessNonce(), compaction: EtcdCompaction = .always
    ) {
        self.compaction = compaction
        self.process = process
        self.client = client
        let keys = EtcdLogKeys(namespace: namespace)
        let head = EtcdLogHead(keys: keys)
        self.keys = keys
        self.head = head
        newest = SharedQuery<LogIndex>(maximumDelay: limits.questionTimeout / 4) {
            do {
                let view = try await client.view(
                    of: head.range, keys: keys, timeout: limits.questionTimeout)
                head.offset.store(view.offset, ordering: .relaxed)
                return .success(head.index(of: view.newestIndex.rawValue))
            } catch {
                return .failure(.unavailable(cause: EtcdLog.cause(of: error)))
            }
        }
        self.limits = limits
        feed = Mutex(nil)
        newestKnown = Mutex(.beforeFirst)
    }

    /// Begins another life of the log, after commands that others may have seen were lost: it goes on
    /// behind `index`, and everyone whose state is of its former life stops by name.
    ///
    /// - Parameter start: The first index of a new epoch, at which the log continues instead.
    /// - Returns: The new history.
    /// - Throws: `LogBeginsLater` when the log has forgotten commands that follow `index`.
    package func beginAnew(after index: LogIndex, at start: LogIndex? = nil) async throws
        -> LogHistory
    {
        let known = try await persistently {
            try await self.client.view(
                of: self.keys.newestCommand, keys: self.keys, timeout: self.limits.answerTimeout)
        }
        // An interrupted recovery has left a log of the next epoch.
        let first = LogIndex(rawValue: known.offset + known.trimmed)
        guard first <= index || first.epoch > index.epoch else {
            throw LogBeginsLater(first: first, applied: index)
        }
        if let start { return try await begin(at: start) }
        // Up to there the state here may have seen more than the log still has: others take that state.
        let trimmed = Array(String(index.rawValue).utf8)
        _ = try await client.transact(if: [], then: [.put(keys.trimmed, value: trimmed)])
        // Each write is one revision: no new command may get an index that was applied already.
        var revision = try await writeGenerations(1)
        var compacted = revision
        while revision <= index.rawValue {
            let missing = index.rawValue - revision + 1
            revision = try await writeGenerations(min(missing, Self.generationCount))
            if revision - compacted > Self.uncompactedCount {
                // One that is not done now is done with the next.
                if await isCompacted(through: revision) { compacted = revision }
            }
        }
        return try await history()
    }

    /// Begins an epoch, whatever etcd holds. No peer may use the log.
    package func begin(at start: LogIndex) async throws -> LogHistory {
        let revision = try await writeGenerations(1)
        var random = SystemRandomNumberGenerator()
        let generation = [random.next(), start.rawValue - revision].flatMap {
            withUnsafeBytes(of: $0.bigEndian, Array.init)
        }
        _ = try await client.transact(
            if: [],
            then: [
                .put(keys.trimmed, value: Array(String(revision).utf8)),
                .put(keys.generation, value: generation),
            ])
        return try await history()
    }

    private func isCompacted(through revision: UInt64) async -> Bool {
        do {
            guard try await !compaction.isSuspended(on: client) else { return false }
            try await client.compact(through: revision)
            return true
        } catch {
            return false
        }
    }

    /// Generations that are written at once.
    private static let generationCount: UInt64 = 64
    /// Revisions that need not fill etcd's quota.
    private static let uncompactedCount: UInt64 = 100_000

    /// Writes so many generations, in no order; one of them stays.
    ///
    /// - Returns: The highest revision of theirs.
    private func writeGenerations(_ count: UInt64) async throws -> UInt64 {
        try await withThrowingTaskGroup(of: UInt64.self) { group in
            for _ in 0..<count {
                group.addTask {
                    // One too many, where an answer was lost, does no harm.
                    try await self.persistently {
                        var random = SystemRandomNumberGenerator()
                        let fresh = withUnsafeBytes(of: random.next(), Array.init)
                        return try await self.client.transact(
                            if: [], then: [.put(self.keys.generation, value: fresh)]
                        ).revision
                    }
                }
            }
            return try await group.reduce(0, max)
        }
    }

    /// The ID of the etcd cluster and the generation of the log in it: a restored or foreign etcd has
    /// another one of either. From then on, a log that has become another one gives no entries. Waits for etcd.
    package func history() async throws(LogError) -> LogHistory {
        var random = SystemRandomNumberGenerator()
        let fresh = withUnsafeBytes(of: random.next(), Array.init)
        return try await persistently {
            let result = try await self.client.transact(
                if: [.isAbsent(self.keys.generation)],
                then: [.put(self.keys.generation, value: fresh)],
                otherwise: [.range(EtcdRange(.one(self.keys.generation)))],
                timeout: self.limits.answerTimeout)
            let generation = result.ranges.first??.keyValues.first?.value ?? fresh
            let history = LogHistory(cluster: result.clusterID, generation: generation)
            self.head.offset.store(EtcdLogKeys.offset(ofGeneration: generation), ordering: .relaxed)
            self.known.withLock { $0 = (history, generation) }
            return history
        }
    }

    @discardableResult
    package func propose(_ proposal: Proposal) async throws(LogError) -> LogIndex? {
        // In a task of its own: a caller who gives up must not break off what is on its way.
        let attempts = Task { () -> Result<LogIndex?, LogError> in
            do throws(LogError) {
                return .success(try await self.proposeRepeatedly(proposal))
            } catch {
                return .failure(error)
            }
        }
        return try await attempts.value.get()
    }

    private func proposeRepeatedly(_ proposal: Proposal) async throws(LogError) -> LogIndex? {
        let deadline = ContinuousClock.now + limits.proposalTimeout
        var mayBeDone = false
        do {
            return try await Backoff().retry {
                guard !isClosed.withLock({ $0 }) else {
                    throw ended(proposal.requestID, mayBeDone, cause: Self.closedCause)
                }
                return try await proposeOnce(proposal)
            } while: { error in
                guard let error = error as? EtcdError else { return false }
                mayBeDone = mayBeDone || error.mayBeDone
                switch error {
                case .unreachable, .noAnswer: return .now < deadline
                case .refused, .malformed: return false
                }
            }
        } catch let error as LogError {
            throw error
        } catch let error as EtcdError {
            throw refusal(proposal.requestID, mayBeDone, cause: error.cause)
        } catch {
            throw refusal(proposal.requestID, true, cause: String(describing: error))
        }
    }

    private func proposeOnce(_ proposal: Proposal) async throws -> LogIndex? {
        let key = keys.command(proposal.requestID)
        // A member that was recovered alone has another log, and may still be asked.
        let isOwn = self.known.withLock { $0?.generation }.map {
            EtcdCondition.holds(keys.generation, value: $0)
        }
        let leases = proposal.condition.map { [$0] + $0.forwarders } ?? []
        let areLeased = leases.map { EtcdCondition.hasLease(keys.life(of: $0.peer), $0.lease) }
        let keysToRead = [key] + leases.prefix(1).map { keys.life(of: $0.peer) } + [keys.generation]
        let result = try await client.transact(
            if: [.isAbsent(key)] + [isOwn].compactMap(\.self) + areLeased,
            then: [.put(key, value: EtcdLogKeys.value(of: proposal)), .put(keys.head, value: [])],
            otherwise: keysToRead.map { .range(EtcdRange(.one($0))) },
            timeout: limits.answerTimeout)
        let known = result.ranges.first??.keyValues.first
        guard result.isDone || known != nil else {
            let generation = result.ranges.last??.keyValues.first?.value
            if let own = leases.first, generation == self.known.withLock({ $0?.generation }) {
                let held = result.ranges.dropFirst().first??.keyValues.first?.lease
                let late = LogRefusal.late(cause: "the server that forwarded it was interrupted")
                throw LogError.refused(proposal.requestID, held == own.lease ? late : .leaseChanged)
            }
            throw EtcdError.unreachable(cause: "the etcd member holds a different log history")
        }
        let index = head.index(of: known?.createRevision ?? result.revision)
        note(index)
        // Not done means that an earlier attempt was, of this call or of another.
        return result.isDone ? nil : index
    }

    package func nextEntries(after index: LogIndex) async throws(LogError) -> [LogEntry] {
        guard let feed = feed(after: index) else { throw .closed(cause: Self.closedCause) }
        let entries = try await feed.take().map {
            LogEntry(index: head.index(of: $0.index.rawValue), proposal: $0.proposal)
        }
        if let last = entries.last { note(last.index) }
        return entries
    }

    package func newestIndex() async throws(LogError) -> LogIndex {
        let index = try await newest.enqueue().value(
            ifCancelled: .unavailable(cause: "the caller was cancelled"))
        note(index)
        return index
    }

    package func use(_ rules: ReplayRules) { head.use(rules) }

    package func expect(_ requestID: RequestID, at index: LogIndex) {
        lastApplied.withLock { $0 = (index, requestID) }
    }

    package var isDurable: Bool { true }

    package var newestKnownIndex: LogIndex { newestKnown.withLock { $0 } }

    private var liveness: EtcdLiveness {
        EtcdLiveness(client: client, keys: keys, limits: limits, process: process)
    }

    package func keepAlive(
        _ peer: PeerID, showing sign: LifeSign,
        began: @escaping @Sendable (UInt64) async throws -> Void
    ) async throws {
        try await liveness
            .keepAlive(peer, showing: sign, seconds: limits.leaseSeconds, began: began)
    }

    package func livePeers() async throws(LogError) -> [PeerID: LifeSign]? {
        do {
            return try await liveness.livePeers()
        } catch {
            throw .unavailable(cause: Self.cause(of: error))
        }
    }

    /// Deletes what every peer has applied. Each transaction raises the mark that tells late peers
    /// before it deletes, so nobody can take a shortened log for a whole one.
    package func trim(through index: LogIndex) async throws(LogError) {
        // To etcd, a highest revision of 0 is none.
        guard head.revision(of: index) > 0 else { return }
        do {
            var forgotten: UInt64 = 0
            while true {
                var old = EtcdRange(.beginning(keys.commands))
                (old.order, old.limit, old.keysOnly) = (.oldestFirst, limits.trimCount, true)
                old.maximumCreateRevision = head.revision(of: index)
                let found = try await client.view(
                    of: old, keys: keys, timeout: limits.answerTimeout)
                guard let last = found.commands.last else { break }
                let mark = max(last.createRevision, found.trimmed)
                forgotten = mark
                // Whoever trimmed in between has deleted some of these; then look again.
                _ = try await client.transact(
                    if: [.isUnchanged(keys.trimmed, since: found.trimmedRevision)],
                    then: [.put(keys.trimmed, value: Array(String(mark).utf8))]
                        + found.commands.map { .delete($0.key) },
                    timeout: limits.answerTimeout)
            }
            // etcd keeps deleted keys until it is compacted.
            if forgotten > 0, try await compaction.isAllowed(on: client) {
                try await client.ensureCompacted(through: forgotten)
            }
        } catch {
            throw .unavailable(cause: Self.cause(of: error))
        }
    }

    package func close() {
        isClosed.withLock { $0 = true }
        feed.withLock { $0 }?.close()
    }

    // MARK: Helpers

    /// The feed whose next entry follows `index`: the one there is, unless it stands elsewhere.
    /// `nil` once the log is closed.
    private func feed(after index: LogIndex) -> EtcdLogFeed? {
        let revision = LogIndex(rawValue: head.revision(of: index))
        return feed.withLock { feed in
            // Checked under this lock, so that `close` cannot miss a new feed.
            guard !isClosed.withLock({ $0 }) else { return nil }
            if let feed, feed.taken == revision { return feed }
            feed?.close()
            let new = EtcdLogFeed(
                client: client, keys: keys, head: head, limits: limits,
                history: known.withLock { $0?.history }, after: revision,
                requestID: lastApplied.withLock { $0?.index == index ? $0?.requestID : nil })
            feed = new
            return new
        }
    }

    private func note(_ index: LogIndex) {
        newestKnown.withLock { $0 = max($0, index) }
    }

    private func ended(_ requestID: RequestID, _ mayBeDone: Bool, cause: String) -> LogError {
        mayBeDone ? .unknownOutcome(requestID, cause: cause) : .closed(cause: cause)
    }

    private func refusal(_ requestID: RequestID, _ mayBeDone: Bool, cause: String) -> LogError {
        mayBeDone
            ? .unknownOutcome(requestID, cause: cause)
            : .refused(requestID, .noQuorum(cause: cause))
    }

    /// Repeats what needs etcd until it answers.
    private func persistently<Result: Sendable>(
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws(LogError) -> Result {
        do {
            return try await Backoff().retry {
                if isClosed.withLock({ $0 }) { throw CancellationError() }
                return try await body()
            } while: {
                $0 is EtcdError
            }
        } catch {
            throw .closed(cause: Self.closedCause)
        }
    }

    package static func cause(of error: any Error) -> String {
        (error as? EtcdError)?.description ?? String(describing: error)
    }

    private static let closedCause = "this server stopped applying commands"
}

/// The log cannot go on from a state: commands between the two are forgotten.
package struct LogBeginsLater: Error, CustomStringConvertible {
    let first: LogIndex
    let applied: LogIndex

    package var description: String {
        """
        the log is trimmed through index \(first), but this server has only applied index \
        \(applied), so recovery would skip commands; recover with --from-state on the server with \
        the highest applied index (see ingestd state check)
        """
    }
}
