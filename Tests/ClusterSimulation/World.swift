import Multiformats
import Pinset
import SeededRandom
import ShardPlanner

/// One cluster with its log, its network, its clients and its faults, on one thread, from one seed.
///
/// Peers run the production workflows through the adapters in `Adapters`. Times are in milliseconds.
final class World {
    private static let patience = 400_000
    /// The capacity of every holder after the faults.
    static let ampleByteCount = 1 << 36

    let mistake: Mistake?
    let isTraced: Bool
    var random: SeededGenerator
    private(set) var now = 0
    private(set) var trace = Trace()
    private var queue = EventQueue()

    private(set) var log: [LogEntry] = []
    private var knownRequests: Set<RequestID> = []
    /// The state by the whole log.
    private(set) var truth = PinsetState()
    /// Of the truth, at the log index at which it was last asked for.
    var truthDigest: (index: LogIndex, value: [UInt8]) = (.beforeFirst, [])
    /// All there ever were.
    private(set) var peers: [SimulatedPeer] = []
    private var holdersByID: [PeerID: SimulatedHolder] = [:]
    private var diskCount = 0
    private(set) lazy var voters = SimulatedVoters(in: self)
    /// Leases last at least from then on.
    private var ledSince = 0
    /// Shards whose last copies were given up with the machine that had them.
    private(set) var givenUp: Set<CID> = []
    /// Shards that a machine had which was given up, and was not dead after all.
    var returned: Set<CID> = []
    /// Shards that have been erasure-coded at least once.
    var codedShards: Set<CID> = []
    let scenario: Scenario
    /// The host label of each machine, which its peer reads when it starts.
    var hosts: [Int]
    let content = Content()
    let executor = ManualExecutor()
    /// The layouts of each root, and the log index at which they were last replaced.
    var handovers = HandoverOracle()
    var layouts: [CID: (uploads: [UploadID], since: LogIndex)] = [:]
    /// Roots of composed commits whose coordinator has not written their record yet.
    var unacknowledgedRoots: Set<CID> = []
    /// The cluster has converged, and all roots are being removed.
    private(set) var isEmptying = false
    private(set) var clients: [SimulatedClient] = []
    private(set) var editors: [SimulatedEditor] = []
    private(set) lazy var edits = EditOracle(in: self)
    private(set) lazy var policies = PolicyOracle(in: self)
    // These three exist only in the automatic mode.
    private(set) var newData: NewDataOracle?
    private(set) var growth: GrowthOracle?
    private(set) var trials: Trials?
    /// By peer, the disks that the operator replaces after the faults if they were removed.
    private(set) var keptDiskCounts: [Int] = []
    /// Proposals of crashed peers that reach the log while their next process recovers its disk.
    private var heldCommands: [Int: [SimulatedVoters.Content]] = [:]
    var cutLinks: Set<Set<Int>> = []
    /// Peers that an operator is about to remove or to bring back.
    var errands: Set<Int> = []
    /// Disks that an operator is about to remove.
    var diskErrands: Set<PeerID> = []
    /// The result of `possibleSurvivals` for each problem that has occurred.
    var survivals: [SpreadProblem: [Survival]] = [:]
    private lazy var weakening = WeakeningOracle(in: self)
    private lazy var files = FileOracle(in: self)
    var removalCount = 0
    /// Steps of voters that are on their way: who is lost meanwhile may be one too many.
    var voterStepCount = 0
    private(set) var isFaulty = true
    private(set) var findings: [String] = []
    private(set) var counts = Counts()

    struct LogEntry {
        let index: LogIndex
        /// How much etcd has committed with it.
        let place: Int
        let requestID: RequestID
        let time: LogTime
        let command: Command
    }

    init(seed: UInt64, mode: Scenario.Mode, mistake: Mistake? = nil, isTraced: Bool = false) {
        self.mistake = mistake
        self.isTraced = isTraced
        var generator = SeededGenerator(seed: seed)
        let scenario = Scenario(mode, seed: seed, using: &generator)
        self.scenario = scenario
        random = generator
        hosts = (0..<scenario.peerCount).map { $0 % scenario.hostCount }
        for machine in 0..<scenario.peerCount { addPeer(on: machine) }
        peers[0].isFounder = true
        if mode == .automatic {
            newData = NewDataOracle(in: self)
            growth = GrowthOracle(in: self)
            trials = Trials(in: self)
        }
        for number in 0..<(mode == .automatic ? 2 : 4) {
            clients.append(SimulatedClient(number, in: self))
            if scenario.usesDrafts { editors.append(SimulatedEditor(in: self)) }
        }
    }

    /// Runs to the end: all is at rest and as promised, or something is found.
    func run() {
        if let plan = scenario.growth { scheduleGrowth(by: plan) } else { schedulePowerOn() }
        voters.beat()
        for client in clients { after(random(500...3000), "client") { client.begin() } }
        for editor in editors { after(random(500...3000), "editor") { editor.begin() } }
        after(1000, "fault") { [unowned self] in self.provokeFault() }
        if scenario.disksRot { after(10_000, "rot") { [unowned self] in self.provokeRot() } }
        if scenario.isBalancing { after(10_000, "balance") { [unowned self] in self.balance() } }
        if scenario.hasOperator { after(15_000, "operator") { [unowned self] in self.operate() } }
        if scenario.usesDisks {
            after(12_000, "disk fault") { [unowned self] in self.provokeDiskFault() }
        }
        if scenario.isGrowing || scenario.growth != nil {
            after(20_000, "maintenance") { [unowned self] in self.provokeMaintenance() }
        }
        after(scenario.faultyTime, "heal") { [unowned self] in self.heal() }
        while findings.isEmpty, let event = queue.next() {
            now = event.time
            counts.add(.event)
            trace.add(now, event.label)
            if isTraced { print("\(now) \(event.label)") }
            event.body()
            executor.drain()
        }
        for peer in peers { peer.crash() }
        for client in clients { client.tasks.kill() }
        for editor in editors { editor.tasks.kill() }
        trials?.tasks.kill()
        executor.drain()
        queue.removeAll()
    }

    private func schedulePowerOn() {
        for peer in peers {
            // The cluster grows from one peer.
            let latest =
                scenario.hasOperator
                ? [0, 3000, 5000].dropFirst(peer.number).first ?? 25_000 : 3000
            let time = scenario.isAddedLater(peer.machine) ? 25_000...60_000 : 0...latest
            after(random(time), "power on") { peer.start() }
        }
    }

    func report(_ finding: String) {
        findings.append("at \(now) ms: \(finding)")
        if isTraced { print("\(now) FOUND \(finding)") }
        queue.removeAll()
    }

    func note(_ text: @autoclosure () -> String) {
        if isTraced { print("\(now) \(text())") }
    }

    func count(_ kind: Counts.Kind) { counts.add(kind) }

    // MARK: Time and chance

    func random(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }

    func pick<Value>(_ values: [Value]) -> Value { values[random(0...values.count - 1)] }

    func makeUploadID() -> UploadID { UploadID(high: random.next(), low: random.next()) }

    /// Chance of a fault; none happens after the faulty time.
    func mishap(_ percent: Int) -> Bool {
        let drawn = random(1...100 * scenario.calm)
        return isFaulty && drawn <= percent
    }

    func after(_ delay: Int, _ label: StaticString, _ body: @escaping () -> Void) {
        queue.add(at: now + max(delay, 0), label, body)
    }

    // MARK: The network

    func isCut(_ one: Int, _ other: Int) -> Bool {
        !cutLinks.isEmpty && cutLinks.contains([one, other])
    }

    /// Brings a message to a peer late, twice or never.
    func send(
        from sender: Int?, to peer: SimulatedPeer, _ label: StaticString,
        _ body: @escaping () -> Void
    ) {
        let copies = mishap(3) ? 2 : 1
        for _ in 0..<copies where !mishap(4) {
            after(random(1...(isFaulty ? 400 / scenario.calm : 20)), label) { [unowned self] in
                if let sender, isCut(sender, peer.number) { return }
                body()
            }
        }
    }

    /// Brings an answer back, late or never.
    func answer(_ label: StaticString, _ body: @escaping () -> Void) {
        if mishap(4) { return }
        after(random(1...(isFaulty ? 200 : 20)), label, body)
    }

    // MARK: The log

    var newestIndex: LogIndex { log.last?.index ?? .beforeFirst }

    func propose(_ command: Command, as id: RequestID, by peer: SimulatedPeer) {
        guard peer.reachesLog, !mishap(5) else { return }
        let time = peer.wallClock
        for _ in 0..<(mishap(5) ? 2 : 1) {
            // Some come when their process has died and another one has started.
            let isLate = mishap(10)
            if isLate, command.listsFiles, random(0...1) == 0 {
                after(0, "worst moment") { [unowned self] in crash(peer, isShort: true) }
                if random(0...1) == 0 {
                    return heldCommands[peer.number, default: []].append(
                        .command(command, id, time))
                }
            }
            let life = peer.life
            let delay =
                isLate ? random(200...1500) : random(1...(isFaulty ? 300 / scenario.calm : 10))
            after(delay, "append") { [unowned self] in
                if peer.life != life || !peer.isRunning { count(.lateCommand) }
                voters.propose(.command(command, id, time))
            }
        }
    }

    func releaseHeldCommands(of peer: SimulatedPeer) {
        for command in heldCommands.removeValue(forKey: peer.number) ?? [] {
            count(.lateCommand)
            voters.propose(command)
        }
    }

    /// - Parameter place: How much etcd has committed with it.
    func append(_ proposed: Command, _ id: RequestID, _ time: LogTime, place: Int) {
        // As a key that is created only if it is absent.
        guard knownRequests.insert(id).inserted else { return }
        let index = LogIndex(rawValue: newestIndex.rawValue + UInt64(2 + random(0...2)))
        log.append(
            LogEntry(index: index, place: place, requestID: id, time: time, command: proposed))
        let (before, earlierClaims, seal) = (truth.holders, claims, pendingSeal(by: proposed))
        let memberCount = truth.members.count
        let applied = mistake?.alter(proposed, in: truth) ?? proposed
        weakening.prepare(for: proposed)
        files.prepare()
        newData?.prepare(for: proposed)
        let (outcome, effects) = truth.apply(applied, requestID: id, logTime: time, logIndex: index)
        trace.add(id, at: index, isRefused: outcome.refusal != nil)
        if isTraced { print("\(now) log \(index) \(proposed) -> \(outcome)") }
        // The oracles check a combined command as the last of its steps that was accepted.
        let command = lastStep(of: proposed)
        checkClaims(after: command, isRefused: outcome.refusal != nil, since: earlierClaims)
        if scenario.usesDrafts { edits.check(after: outcome.refusal == nil ? command : nil) }
        let changes = ChangeSet(effects)
        weakening.check(after: proposed, changing: changes.shards)
        files.check(after: command, changing: changes)
        for released in truth.unguardedReleases {
            report("a command has released \(released) unguarded")
        }
        newData?.check(after: proposed, refusal: outcome.refusal)
        if outcome.refusal == nil {
            growth?.check(after: proposed, changing: changes.shards)
            if scenario.usesDrafts { policies.check(after: command, changing: changes.shards) }
            if let acceptsLoss = command.acceptsLoss {
                // An index does not keep a peer in the cluster, because it is rebuilt from the data.
                let lost = unrecoverableShards(among: changes.shards)
                givenUp.formUnion(lost.filter { acceptsLoss || truth.kind(ofShard: $0) == .index })
                // A machine that returned earlier may since have deleted its file as surplus.
                if acceptsLoss { returned.subtract(lost) }
            }
            // A machine can be removed again before its files are taken back.
            if case .forgetPeer(let id, _, _) = command,
                let peer = peers.first(where: { $0.id == id })
            {
                let held = peer.disk.files.keys.map(\.shard).filter(returned.contains)
                returned.subtract(unrecoverableShards(among: held))
            }
            checkTruth(after: changes, since: before)
            checkHandovers(after: command, ended: changes.endedUploads)
            if let seal { checkHasMinimum(seal) }
            if truth.members.count > memberCount { count(.join) }
            if let kind = Counts.Kind(command) { count(kind) }
            provokeRot(after: command)
        }
        for peer in peers where peer.isRunning {
            let delay = random(1...(isFaulty ? 300 / scenario.calm : 10))
            after(max(delay, peer.watchStalledUntil - now), "watch") {
                if peer.isRunning { peer.follow() }
            }
        }
    }

    private func lastStep(of command: Command) -> Command {
        guard case .catalog(.sealLastShard(let seal)) = command else { return command }
        let isCompleted = truth.upload(seal.upload)?.endedIndex == truth.appliedIndex
        return (isCompleted ? seal.sequel.completion?.command : nil) ?? seal.plainCommand
    }

    /// Entries after an index; how many of them at once is up to chance.
    func entries(after index: LogIndex) -> ArraySlice<LogEntry> {
        var (low, high) = (0, log.count)
        while low < high {
            let middle = (low + high) / 2
            if log[middle].index <= index { low = middle + 1 } else { high = middle }
        }
        let readable = voters.readableCount
        let batch = log[low..<min(log.count, low + random(1...8))]
        return batch.prefix { $0.place <= readable }
    }

    /// A new leader gives all leases their whole time.
    func leaderChanged() { ledSince = now }

    /// Peers whose lease has not run out.
    var livePeers: Set<PeerID> {
        Set(
            peers.filter { now - max($0.renewedAt, ledSince) < SimulatedPeer.leaseTime }
                .map(\.id))
    }

    func peer(_ id: PeerID) -> SimulatedPeer? { peers.first { $0.id == id } }

    func holder(_ id: PeerID) -> SimulatedHolder? { holdersByID[id] }

    /// Those that an operator runs, whether they run at this moment or not.
    var presentPeers: [SimulatedPeer] { peers.filter { $0.presence == .here } }

    /// A peer that can be asked, by chance.
    func anyPeer(besides other: SimulatedPeer? = nil) -> SimulatedPeer? {
        let able = peers.filter { $0.isReady && $0 !== other }
        return able.isEmpty ? nil : able[random(0...able.count - 1)]
    }

    func anyAddress() -> SimulatedPeer {
        let present = presentPeers
        return present.isEmpty ? peers[0] : present[random(0...present.count - 1)]
    }

    @discardableResult
    func addPeer(on machine: Int) -> SimulatedPeer {
        let diskCount = scenario.diskCounts.dropFirst(machine).first ?? 0
        let peer = SimulatedPeer(
            peers.count, on: machine, storesShards: diskCount == 0,
            capacityByteCount: randomCapacity(on: machine),
            clockSkew: random(0...SimulatedPeer.maximumClockSkew), in: self)
        peers.append(peer)
        holdersByID[peer.id] = peer.directory
        for _ in 0..<diskCount { addDisk(to: peer) }
        return peer
    }

    func addDisk(to peer: SimulatedPeer) {
        diskCount += 1
        // Peers have the numbers below 64.
        let disk = SimulatedHolder(
            63 + diskCount, name: "disk \(diskCount)", of: peer,
            capacityByteCount: hasAmpleSpace
                ? Self.ampleByteCount : randomCapacity(on: peer.machine))
        holdersByID[disk.id] = disk
        peer.disks.append(disk)
    }

    private func randomCapacity(on machine: Int) -> Int {
        if let plan = scenario.growth { return plan.capacityByteCount(using: &random) }
        let factor = scenario.isAddedLater(machine) ? 8 : scenario.capacityFactor
        return random(12...90) * factor * Block.fullByteCount
    }

    // MARK: The end of faults

    /// Whether the operator gives every holder `ampleByteCount`.
    var hasAmpleSpace: Bool { trials?.providesSpace ?? !isFaulty }

    private func heal() {
        isFaulty = false
        if scenario.growth != nil { keptDiskCounts = peers.map(\.disks.count) }
        cutLinks = []
        for peer in peers {
            peer.reachesLog = true
            for holder in peer.holders {
                (holder.delay, holder.isFull) = (SimulatedHolder.fastDisk, false)
                holder.isMounted = !holder.isDead
            }
            if peer.presence == .here, !peer.isRunning { peer.start() }
        }
        after(15_000, "operator") { [unowned self] in tidyUp() }
        after(20_000, "look for rest") { [unowned self] in
            guard let trials else { return lookForRest(until: scenario.faultyTime + Self.patience) }
            trials.begin { [unowned self] in lookForRest(until: now + Self.patience) }
        }
    }

    /// Waits for convergence, removes every root, and waits for empty disks.
    private func lookForRest(until deadline: Int) {
        let unrest = findUnrest()
        let isOver = now >= deadline
        if unrest.isEmpty || isOver {
            presentPeers.forEach(checkState)
            checkEverything()
        }
        if unrest.isEmpty {
            if isEmptying { return queue.removeAll() }
            isEmptying = true
        }
        if isEmptying {
            removeTags()
            for draft in truth.allDrafts {
                anyPeer()?.perform(.catalog(.discardDraft(draft.id))) { _ in }
            }
            for root in truth.allRoots { anyPeer()?.perform(.unpin(root.root)) { _ in } }
        }
        if isOver { return report("no rest: \(unrest.joined(separator: "; "))") }
        after(5000, "look for rest") { [unowned self] in lookForRest(until: deadline) }
    }
}
