import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// One peer: its disk, which outlives it, and what one life of its process knows.
final class SimulatedPeer {
    static let leaseTime = 10_000
    static let maximumClockSkew = 5000
    /// How long a command whose outcome is unknown is repeated, unless it must be known.
    private static let patience = 15_000

    /// Where it is for an operator.
    enum Presence {
        /// It has not been started yet.
        case awaited
        case here
        /// It was removed and has ended by itself.
        case stopped
        /// The machine or its directory is gone for good.
        case lost
    }

    let number: Int
    /// Another directory on the same machine has the same URLs.
    let machine: Int
    /// Its data directory stores shards. Otherwise it has disks.
    let storesShards: Bool
    private let capacityByteCount: Int
    let clockSkew: Int
    unowned let world: World
    var presence = Presence.awaited
    /// It begins the cluster.
    var isFounder = false
    private(set) lazy var directory = SimulatedHolder(
        number, name: "peer \(number)", of: self, capacityByteCount: capacityByteCount)
    var disks: [SimulatedHolder] = []
    /// What its etcd has on the disk.
    var member: SimulatedVoters.Replica?
    var reachesLog = true {
        didSet { if reachesLog, !oldValue { reachableSince = world.now } }
    }
    /// Since when other members see its own.
    private(set) var reachableSince = 0
    /// When others last had a sign of it.
    private(set) var renewedAt = -SimulatedPeer.leaseTime

    // One life.
    private(set) var life = 0
    private(set) var isRunning = false
    /// It has caught up, joined and looked through its disk.
    private(set) var isReady = false
    /// It was removed from the cluster, and votes on until the others can agree without it.
    private(set) var isLeaving = false
    private(set) var state = PinsetState()
    private var pending: [RequestID: Pending] = [:]
    /// All processes of this peer, the current one last. Killed ones stay until their tasks unwind.
    private var daemons: [SimulatedDaemon] = []
    /// Its URL is among the announced ones.
    var isAnnounced = false
    var isSteering = false
    var absences = AbsenceTracker(gracePeriod: SimulatedDaemon.gracePeriod)
    private var isSayingUp = false
    private var missing: Set<PeerID> = []
    /// Until this time, the peer is not notified of new log entries.
    var watchStalledUntil = 0

    struct Pending {
        let command: Command
        let deadline: Int?
        let answer: (Outcome?) -> Void
    }

    init(
        _ number: Int, on machine: Int, storesShards: Bool, capacityByteCount: Int, clockSkew: Int,
        in world: World
    ) {
        self.number = number
        self.machine = machine
        self.storesShards = storesShards
        self.capacityByteCount = storesShards ? capacityByteCount : 0
        self.clockSkew = clockSkew
        self.world = world
    }

    var id: PeerID { directory.id }
    /// Of its member.
    var name: String { id.description }

    /// The content of its data directory.
    var disk: SimulatedDisk {
        get { directory.disk }
        _modify { yield &directory.disk }
    }

    var holders: [SimulatedHolder] { [directory] + disks }

    /// Something this process does later; nothing when it has ended by then.
    func after(_ delay: Int, _ label: StaticString, _ body: @escaping () -> Void) {
        world.after(delay, label) { [self, life] in
            if isRunning, self.life == life { body() }
        }
    }

    var daemon: SimulatedDaemon? { daemons.last }

    var wallClock: LogTime { time(in: 0) }

    func time(in delay: Int) -> LogTime {
        LogTime(millisecondsSinceEpoch: UInt64(1_000_000 + world.now + clockSkew + delay))
    }

    // MARK: Life

    func start() {
        presence = .here
        life += 1
        isRunning = true
        isReady = false
        isLeaving = false
        isAnnounced = false
        isSteering = false
        absences = AbsenceTracker(gracePeriod: SimulatedDaemon.gracePeriod)
        reachableSince = world.now
        state = disk.loadState()
        pending = [:]
        missing = []
        isSayingUp = false
        disk.reopen()
        if world.mistake != .trustsFormerNames { disk.synchronizeDirectory() }
        daemons.append(SimulatedDaemon(on: self))
        every(2000, "poll") { [self] in follow() }
        every(1000, "member") { [self] in tendMember() }
        every(2000, "steer") { [self] in steer() }
        every(3000, "lease") { [self] in
            if reachesLog, world.voters.canDecide { renewedAt = world.now }
        }
        every(3000, "who is there") { [self] in reportLostPeers() }
        catchUp()
    }

    func crash() {
        saveState()
        isRunning = false
        isReady = false
        isLeaving = false
        if let member { world.voters.stop(member) }
        pending = [:]
        daemon?.kill()
    }

    /// Ends by itself, as one that is no member.
    func end() {
        crash()
        presence = .stopped
    }

    private func every(_ pause: Int, _ label: StaticString, _ body: @escaping () -> Void) {
        after(world.random(0...pause), label) { [self] in
            body()
            every(pause, label, body)
        }
    }

    private func catchUp() {
        guard reachesLog, world.voters.canDecide else {
            return after(300, "catch up") { [self] in catchUp() }
        }
        let (newest, host) = (world.newestIndex, world.hosts[machine])
        follow()
        waitUntilApplied(newest) { [self] in
            performPersistently(
                .joinPeer(
                    PeerJoin(
                        peer: id, name: "\(number)", zone: world.scenario.zone(ofHost: host),
                        host: "m\(host)", storageID: directory.storageID,
                        capacityByteCount: state.peer(id)?.capacityByteCount ?? capacityByteCount))
            ) { [self] outcome in
                if let refusal = outcome?.refusal { return world.report("cannot join: \(refusal)") }
                world.releaseHeldCommands(of: self)
                upgradeAndServe()
            }
        }
    }

    /// A new cluster begins at version 1, which no daemon serves.
    private func upgradeAndServe() {
        guard state.isServed else {
            let activation = Command.activateVersion(
                world.dueVersion, members: state.members.map(\.peer))
            return performPersistently(activation) { [self] _ in upgradeAndServe() }
        }
        daemon?.start { [self] in
            isReady = true
            leaveIfRemoved()
            sayUp()
        }
    }

    private func leaveIfRemoved() {
        guard isReady, state.peer(id) == nil else { return }
        isReady = false
        isLeaving = true
        daemon?.kill()
        leave()
    }

    func waitUntilApplied(_ index: LogIndex, _ body: @escaping () -> Void) {
        if state.appliedIndex >= index { return body() }
        after(100, "wait for the log") { [self] in waitUntilApplied(index, body) }
    }

    // MARK: The log

    /// Applies what there is, a few commands at a time.
    func follow() {
        guard reachesLog, state.appliedIndex < world.newestIndex else { return }
        let entries = world.entries(after: state.appliedIndex)
        guard let last = entries.last else { return }
        var outcomes: [(RequestID, Outcome)] = []
        var changes = ChangeSet()
        for entry in entries {
            if world.mistake == .skipsCommand, world.random(1...200) == 1, entry.index < last.index
            {
                continue
            }
            let (outcome, effects) = state.apply(
                entry.command, requestID: entry.requestID, logTime: entry.time,
                logIndex: entry.index)
            outcomes.append((entry.requestID, outcome))
            for effect in effects { changes.add(effect) }
            if world.mistake == .appliesTwice, world.random(1...100) == 1 {
                _ = state.apply(
                    entry.command, requestID: makeRequestID(), logTime: entry.time,
                    logIndex: LogIndex(rawValue: entry.index.rawValue + 1))
            }
        }
        if world.random(0...63) == 0 { saveState() }
        if world.random(0...1023) == 0 { world.checkState(of: self) }
        for (request, outcome) in outcomes {
            pending.removeValue(forKey: request)?.answer(outcome)
        }
        leaveIfRemoved()
        sayUp()
        if isReady { daemon?.notify(changes) }
        if last.index < world.newestIndex { after(1, "more of the log") { [self] in follow() } }
    }

    /// Only a restart reads the rows, so most saves are merged with later ones.
    private func saveState() {
        disk.save(
            state.drainChanges(),
            leavingOut: world.mistake == .savesWithoutRequests ? .request : nil)
    }

    private func makeRequestID() -> RequestID {
        RequestID(
            proposerIndex: state.appliedIndex, high: world.random.next(), low: world.random.next())
    }

    /// Appends a command; the answer is `nil` when its outcome stays unknown.
    func perform(_ command: Command, _ answer: @escaping (Outcome?) -> Void) {
        propose(
            makeRequestID(),
            Pending(command: command, deadline: world.now + Self.patience, answer: answer))
    }

    /// Appends a command, however long that takes.
    func performPersistently(_ command: Command, _ answer: @escaping (Outcome?) -> Void) {
        guard isRunning else { return }
        propose(makeRequestID(), Pending(command: command, deadline: nil, answer: answer))
    }

    private func propose(_ request: RequestID, _ one: Pending) {
        pending[request] = one
        world.propose(one.command, as: request, by: self)
        after(world.random(1000...2500), "no answer") { [self] in
            guard pending[request] != nil else { return }
            if let deadline = one.deadline, world.now >= deadline {
                pending[request] = nil
                return one.answer(nil)
            }
            propose(request, one)
        }
    }

    // MARK: Who is there

    private func sayUp() {
        guard isReady, let record = state.peer(id), record.status != .up, !isSayingUp else {
            return
        }
        isSayingUp = true
        performPersistently(.setPeerStatus(id, .up)) { [self] _ in isSayingUp = false }
    }

    private func reportLostPeers() {
        guard reachesLog, isReady, world.voters.canDecide else {
            missing = []
            return
        }
        let up = Set(state.members.filter { $0.status == .up }.map(\.peer))
        let gone = up.subtracting(world.livePeers).subtracting([id])
        // Twice in a row: one that comes back joins a moment before it can be seen.
        for peer in gone.intersection(missing).sorted() {
            performPersistently(.setPeerStatus(peer, .down(since: state.logTime))) { _ in }
        }
        missing = gone
    }
}
