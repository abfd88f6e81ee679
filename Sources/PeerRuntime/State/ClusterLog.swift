import Multiformats
import Pinset

/// A shared log: every command once, in one order that all peers see.
///
/// This is all the replicated state needs from an engine. `SoloLog` gives the order on one machine;
/// an engine over a consensus service gives it to several. `PinsetDriver` applies what comes out and
/// answers the callers, so an engine knows nothing of outcomes or of the state.
///
/// An engine may deliver an entry again and may hold the same request ID twice under different
/// indices: the driver skips the first, the state remembers the second.
package protocol ClusterLog: Sendable {
    /// Which history of commands this is. A restored or foreign engine answers another one than the
    /// state was built from, and the peer stops by name.
    func history() async throws(LogError) -> LogHistory

    /// Asks for a place in the order, and waits for room or for the engine to accept.
    ///
    /// Returns when the command will come out of `nextEntries`, unless the process ends before that,
    /// or when it is in the log already and may have come out long ago.
    ///
    /// - Returns: Its place if it was in the log already; an engine need not notice.
    /// - Throws: `refused` when it is certain that the command never comes out, `unknownOutcome` when
    ///   it may: the caller repeats it under the same request ID.
    @discardableResult
    func propose(_ proposal: Proposal) async throws(LogError) -> LogIndex?

    /// The entries that follow `index`, in ascending order and at least one; waits until there are some.
    ///
    /// One caller at a time. All that is ready comes at once, up to a bound of the engine, so that a
    /// batch costs one transaction.
    ///
    /// - Throws: `trimmed` when entries after `index` are gone and a snapshot is needed, `closed`
    ///   when the engine was closed or the task was cancelled.
    func nextEntries(after index: LogIndex) async throws(LogError) -> [LogEntry]

    /// The newest place in the order that any command accepted before this call can have.
    ///
    /// A state that has applied it answers a linearizable read. It costs the engine a round of
    /// agreement where there are several machines.
    func newestIndex() async throws(LogError) -> LogIndex

    /// Whether entries survive a crash of this peer before it has saved them.
    var isDurable: Bool { get }

    /// The newest index seen so far, without asking anyone: tells how far a plain read is behind.
    var newestKnownIndex: LogIndex { get }

    /// Peers that show they are there, and what they show of themselves; `nil` where no peer can be lost.
    ///
    /// Only a reason for a peer to append a command that says so: liveness enters the state through
    /// the log.
    func livePeers() async throws(LogError) -> [PeerID: LifeSign]?

    /// Shows other peers that this one is there, by one lease after another, until the task is
    /// cancelled. Waits in silence where nobody can see it.
    ///
    /// - Parameter began: Told of each lease once others can see it.
    /// - Throws: When another process lives under the same identity.
    func keepAlive(
        _ peer: PeerID, showing sign: LifeSign,
        began: @escaping @Sendable (_ lease: UInt64) async throws -> Void
    ) async throws

    /// Lets the engine forget entries up to and including `index`. Peers keep their archives.
    func trim(through index: LogIndex) async throws(LogError)

    /// Reports the rules of the active cluster version, which tell the engine what all peers write.
    func use(_ rules: ReplayRules)

    /// Reports the last command that this peer applied. `nextEntries` throws `diverged` if the log
    /// has something else at its index.
    func expect(_ requestID: RequestID, at index: LogIndex)

    /// Ends the engine: everyone who waits in it is released with `closed`.
    func close()
}

extension ClusterLog {
    package var isDurable: Bool { false }

    /// For engines that work alike at every version.
    package func use(_ rules: ReplayRules) {}

    /// For engines that cannot be rolled back separately from the state.
    package func expect(_ requestID: RequestID, at index: LogIndex) {}

    /// For engines of one peer.
    package func livePeers() async throws(LogError) -> [PeerID: LifeSign]? { nil }

    /// For engines of one peer.
    package func keepAlive(
        _ peer: PeerID, showing sign: LifeSign,
        began: @escaping @Sendable (_ lease: UInt64) async throws -> Void
    ) async throws {
        try await began(0)
        let (never, source) = AsyncStream.makeStream(of: Never.self)
        for await _ in never {}
        withExtendedLifetime(source) {}
    }
}

/// What a live peer shows of itself beside the log: nothing that the state is made by.
package struct LifeSign: Equatable, Sendable {
    /// HOST:PORT where others reach it, or nothing. Serves who has no state yet.
    package var address = ""
    /// Free bytes of its disk that it keeps out of what it lends; `nil` where it does not say.
    package var headroomByteCount: Int?
    /// The highest cluster version that it accepts; `nil` for a release that advertises none.
    package var version: Int?

    package init(address: String = "", headroomByteCount: Int? = nil, version: Int? = nil) {
        self.address = address
        self.headroomByteCount = headroomByteCount
        self.version = version
    }
}

/// A command on its way into the log.
package struct Proposal: Sendable {
    package var requestID: RequestID
    /// The proposer's clock.
    package var time: LogTime
    package var command: Command
    /// `command` as it is kept and sent.
    package var commandBytes: [UInt8]
    /// Is checked atomically with the append, and not stored. A standalone log has no leases.
    package var condition: LeaseCondition?

    package init(requestID: RequestID, time: LogTime, command: Command, commandBytes: [UInt8]) {
        self.requestID = requestID
        self.time = time
        self.command = command
        self.commandBytes = commandBytes
    }
}

/// A command with its place in the order.
package struct LogEntry: Sendable {
    package var index: LogIndex
    package var proposal: Proposal

    package init(index: LogIndex, proposal: Proposal) {
        self.index = index
        self.proposal = proposal
    }
}

/// Names one history of commands: which engine, and which life of it.
package struct LogHistory: Equatable, Sendable {
    package var name: String

    package init(name: String) {
        self.name = name
    }
}

/// What a read may cost and what it promises.
///
/// Every level includes the commands whose outcomes this peer has returned. `applied` and
/// `committed` run on the caller's thread, concurrently, and are meant for look-ups by key.
package enum ReadLevel: Sendable {
    /// Also the batch that is being saved, which a standalone daemon loses in a crash. Never waits
    /// for the disk. For facts that no client sees, such as the location of a shard.
    case applied
    /// Only commands that survive a crash. Waits for the disk only while a standalone daemon saves.
    case committed
    /// What this peer has applied and saved. Never waits for another machine; may be behind.
    case plain
    /// Every command that was answered anywhere before the read began.
    case linearizable
}
