import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// One process of a peer: its adapters, and their access to the log, the disk and the network.
final class SimulatedDaemon {
    /// How long a peer is down before its files count as lost.
    static let gracePeriod = Duration.seconds(8)

    unowned let peer: SimulatedPeer
    let tasks: TaskScope
    /// The uploads that this process coordinates.
    var liveUploads: Set<UploadID> = []
    /// The data directory.
    private(set) lazy var own = OpenHolder(peer.directory, in: self, tasks: tasks)
    private(set) lazy var disks = SimulatedSupervisor(self)
    private(set) lazy var repairer = SimulatedRepairer(self)
    private(set) lazy var reader = SimulatedReader(self)
    private(set) lazy var uploads = SimulatedUploads(self)
    private(set) lazy var maintenance = SimulatedMaintenance(self)
    private(set) lazy var compactor = SimulatedCompactor(self)
    private(set) lazy var layers = SimulatedLayers(self)
    private(set) lazy var edits = SimulatedEdits(self)
    private(set) lazy var drafts = SimulatedDrafts(self)
    private var unreachableUntil: [PeerID: Int] = [:]

    init(on peer: SimulatedPeer) {
        self.peer = peer
        tasks = TaskScope(in: peer.world)
    }

    private var world: World { peer.world }

    var store: SimulatedStore { own.store }
    var intake: SimulatedIntake { own.intake }
    var reconciler: SimulatedReconciler { own.reconciler }

    /// The data directory, or a disk that is online.
    func holder(_ id: PeerID) -> OpenHolder? {
        id == peer.id ? own : disks.online[id].flatMap { $0.isOnline ? $0 : nil }
    }

    func kill() {
        tasks.kill()
        for disk in disks.all { disk.tasks.kill() }
    }

    /// Recovers the disk and starts the background jobs. The peer has caught up and joined.
    func start(whenReady: @escaping () -> Void) {
        tasks.spawn { [self] () async throws -> Void in
            intake.loadMarkers()
            uploads.loadJournals()
            guard case .success = try await attempt({ try await reconciler.recover() }) else {
                return peer.after(0, "failed start") { self.world.crash(self.peer, isKilled: true) }
            }
            reconciler.start()
            own.scrubber.start()
            repairer.start()
            disks.start()
            uploads.start()
            maintenance.start()
            compactor.start()
            layers.start()
            drafts.start()
            whenReady()
        }
    }

    func notify(_ changes: ChangeSet) {
        reconciler.notify(.changed(changes))
        for disk in disks.all where disk.isOnline && disk.tasks.isAlive {
            disk.reconciler.note(changes)
        }
        compactor.notify(changes)
        layers.notify(changes)
    }

    func unregister(_ upload: UploadID) {
        liveUploads.remove(upload)
        reconciler.wake()
    }

    // MARK: Log

    /// - Parameter untilKnown: Retries without a timeout.
    @discardableResult
    func perform(_ command: Command, untilKnown: Bool = false) async throws -> Outcome {
        let pending = TaskScope.Pending<Outcome>()
        let complete: (Outcome?) -> Void = { outcome in
            if let outcome {
                pending.resolve(.success(outcome))
            } else {
                pending.resolve(.failure(.timeout))
            }
        }
        if untilKnown {
            peer.performPersistently(command, complete)
        } else {
            peer.perform(command, complete)
        }
        let outcome = try await tasks.wait(for: pending).get()
        if let refusal = outcome.refusal { throw Failure.refused(refusal) }
        return outcome
    }

    /// Appends a command whose refusal needs no handling.
    func propose(_ command: Command) async throws {
        try await attempt { try await perform(command, untilKnown: true) }
    }

    /// A linearizable read.
    func catchUp() async throws {
        try await tasks.sleep(world.random(1...20), "read the log head")
        guard peer.reachesLog, world.voters.canDecide else { throw Failure.timeout }
        try await catchUp(to: world.newestIndex)
    }

    func catchUp(to index: LogIndex) async throws {
        let deadline = world.now + 5000
        while peer.state.appliedIndex < index {
            guard world.now < deadline else { throw Failure.timeout }
            try await tasks.sleep(100, "wait for the log")
        }
    }

    // MARK: Disk and network

    /// Waits for an operation on the data directory, which takes effect when this returns.
    func disk(_ label: StaticString, needsSpace: Bool = false) async throws {
        try await own.disk(label, needsSpace: needsSpace)
    }

    /// The holders of the peers whose last request timed out.
    var unreachable: Set<PeerID> {
        peer.state.withDisks(Set(unreachableUntil.filter { $0.value > world.now }.keys))
    }

    /// Runs a request on a holder, through the peer that the local state names as its owner.
    func call<Value>(
        holder id: PeerID, _ label: StaticString,
        _ handler: @escaping (OpenHolder) async throws -> Value
    ) async throws -> Value {
        try await call(peer.state.owner(of: id), label) { daemon in
            guard let local = daemon.holder(id) else { throw Failure.disk }
            if local === daemon.own { return try await handler(local) }
            let pending: TaskScope.Pending<Value> = local.tasks.spawn { try await handler(local) }
            let result = try await daemon.tasks.wait(for: pending)
            if case .failure(.disconnected) = result { throw Failure.disk }
            return try result.get()
        }
    }

    func call<Value>(
        _ target: PeerID, _ label: StaticString,
        _ handler: @escaping (SimulatedDaemon) async throws -> Value
    ) async throws -> Value {
        if target == peer.id { return try await handler(self) }
        guard let other = world.peer(target) else { throw Failure.disconnected }
        let result = try await attempt {
            try await tasks.call(other, from: peer.number, label, timeout: 5000, handler)
        }
        unreachableUntil[target] = nil
        if case .failure(.timeout) = result {
            unreachableUntil[target] = world.now + SimulatedPeer.leaseTime
        }
        return try result.get()
    }
}

/// A part of a simulated process.
protocol Adapter {
    var daemon: SimulatedDaemon { get }
}

extension Adapter {
    var peer: SimulatedPeer { daemon.peer }
    var world: World { daemon.peer.world }
    var tasks: TaskScope { daemon.tasks }

    /// Traces one step of a workflow.
    func trace<Event, Action>(_ workflow: StaticString, _ event: Event, _ actions: [Action]) {
        if !actions.isEmpty { world.note("peer \(peer.number) \(workflow) \(event) -> \(actions)") }
    }
}
