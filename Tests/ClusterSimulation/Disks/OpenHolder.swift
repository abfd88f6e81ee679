import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The parts of a process that serve one holder. A disk that fails is opened afresh.
final class OpenHolder {
    unowned let daemon: SimulatedDaemon
    let holder: SimulatedHolder
    /// A disk has its own, which end when it is closed.
    let tasks: TaskScope
    /// It has been swept, and accepts requests.
    var isOnline = false
    /// The repairs that it coordinates.
    var repairs: Set<UploadID> = []
    private(set) lazy var store = SimulatedStore(self)
    private(set) lazy var intake = SimulatedIntake(self)
    private(set) lazy var reconciler = SimulatedReconciler(self)
    private(set) lazy var scrubber = SimulatedScrubber(self)

    init(_ holder: SimulatedHolder, in daemon: SimulatedDaemon, tasks: TaskScope) {
        self.holder = holder
        self.daemon = daemon
        self.tasks = tasks
    }

    /// Waits for a disk operation, which takes effect when this returns.
    func disk(_ label: StaticString, needsSpace: Bool = false) async throws {
        let world = tasks.world
        try await tasks.sleep(world.random(holder.delay), label)
        while !holder.isMounted { try await tasks.sleep(500, "hung disk") }
        guard needsSpace, holder.isFull else { return }
        world.count(.fullDisk)
        throw Failure.disk
    }

    /// Ends a task of a closed disk that has been waiting for the daemon.
    func checkIsOpen() throws {
        if !tasks.isAlive { throw ProcessExit() }
    }

    func propose(_ command: Command) async throws {
        try checkIsOpen()
        try await daemon.propose(command)
        try checkIsOpen()
    }
}

/// A part of a simulated process that exists once for each holder.
protocol HolderAdapter: Adapter {
    var local: OpenHolder { get }
}

extension HolderAdapter {
    var daemon: SimulatedDaemon { local.daemon }
    var holder: SimulatedHolder { local.holder }
    var tasks: TaskScope { local.tasks }
}
