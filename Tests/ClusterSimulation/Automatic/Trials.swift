import Multiformats
import Pinset
import ShardPlanner

/// What follows the faults of a cluster with default settings. Older data follows as far as the
/// space allows, and then on ample disks. Then a disk fails, a server is full, and a server fails,
/// each during a write.
final class Trials {
    private static let timeout = 300_000

    let tasks: TaskScope
    /// Until then, the operator leaves the capacities as the faults have left them.
    private(set) var providesSpace = false
    /// It stays down, even if the restart after an earlier crash falls due.
    private(set) var failedServer: SimulatedPeer?
    private unowned let world: World

    init(in world: World) {
        self.world = world
        tasks = TaskScope(in: world)
    }

    private var truth: PinsetState { world.truth }

    func begin(then finish: @escaping () -> Void) {
        tasks.spawn { [self] () async throws -> Void in
            try await wait("with little space", until: findStalledGrowth)
            providesSpace = true
            try await wait("with ample space") { findSmallDisks() + world.findUnrest() }
            try await failDisk(whileAdding: world.scenario.trialDatasets[0])
            try await wait("after the outage of a disk", until: world.findUnrest)
            try await fillServer(whileAdding: world.scenario.trialDatasets[2])
            try await failServer(whileAdding: world.scenario.trialDatasets[1])
            finish()
        }
    }

    /// - Parameter findUnrest: Returns nothing once the wait is over.
    private func wait(_ stage: String, until findUnrest: () -> [String]) async throws {
        let deadline = world.now + Self.timeout
        while case let unrest = findUnrest(), !unrest.isEmpty {
            if world.now >= deadline {
                world.report("no rest \(stage): \(unrest.joined(separator: "; "))")
                throw ProcessExit()
            }
            try await tasks.sleep(3000, "look for rest")
        }
    }

    private func findStalledGrowth() -> [String] {
        guard world.diskErrands.isEmpty, truth.downPeers.isEmpty,
            !truth.holders.contains(where: \.isDraining)
        else { return ["the operator is not done"] }
        return world.growth?.findUnrest() ?? []
    }

    private func findSmallDisks() -> [String] {
        truth.holders.filter { $0.capacityByteCount != World.ampleByteCount }
            .map { "\($0.name) is small" }
    }

    // MARK: A full server

    /// Reservations take its space. With a lower capacity it would count as small, and be ignored.
    private func fillServer(whileAdding dataset: Dataset) async throws {
        guard truth.members.count > 1 else { return }
        let disks = truth.holders(of: world.pick(truth.members).peer)
        let result = try await attempt {
            try await tasks.call(world.anyAddress(), "add", timeout: 25_000) { daemon in
                var uploads: [UploadID] = []
                for disk in disks { uploads.append(try await Self.occupy(disk, through: daemon)) }
                let added = try await attempt {
                    try await daemon.uploads.add(self.request(dataset))
                }
                for id in uploads {
                    try await daemon.perform(.abortUpload(id, reason: "the trial is over"))
                    daemon.unregister(id)
                }
                _ = try added.get()
            }
        }
        switch result {
        case .success: break
        case .failure(.refused(let refusal)) where refusal.isForLackOfSpace: break
        case .failure(let failure): world.report("a write failed beside a full server: \(failure)")
        }
        world.count(.triedWithFullServer)
    }

    private static func occupy(_ disk: PeerRecord, through daemon: SimulatedDaemon) async throws
        -> UploadID
    {
        let id = daemon.peer.world.makeUploadID()
        let options = UploadOptions(
            name: "", policy: try AllocationPolicy(.singleReplica, userAllocations: [disk.peer]),
            shardLimitByteCount: nil, coordinator: daemon.peer.id)
        daemon.liveUploads.insert(id)
        try await daemon.perform(.openUpload(id, options))
        let byteCount = disk.freeByteCount - Block.fullByteCount / 16
        try await daemon.perform(.reserveShard(id, number: 0, byteCount: byteCount))
        return id
    }

    private func request(_ dataset: Dataset) -> SimulatedUploads.Request {
        SimulatedUploads.Request(
            dataset: dataset, name: dataset.name, owner: nil, redundancy: nil, allocations: [],
            base: nil, declaresLength: world.random(0...1) == 0, lifetime: nil)
    }

    // MARK: Outages

    private func failDisk(whileAdding dataset: Dataset) async throws {
        guard truth.holders.count > 1, let disk = world.holder(world.pick(truth.holders).peer)
        else { return }
        disk.isMounted = false
        try await add(dataset, without: disk.id, through: world.anyAddress())
        disk.isMounted = true
    }

    /// Of two servers, only the one that does not vote can fail without stopping the log.
    private func failServer(whileAdding dataset: Dataset) async throws {
        let spare = world.presentPeers.filter { $0.member == nil || world.canLose($0) }
        guard !spare.isEmpty else { return }
        let server = world.pick(spare)
        failedServer = server
        server.crash()
        let others = world.presentPeers.filter { $0 !== server }
        try await add(dataset, without: server.id, through: world.pick(others))
        failedServer = nil
        server.start()
    }

    private func add(_ dataset: Dataset, without failed: PeerID, through peer: SimulatedPeer)
        async throws
    {
        try await wait("during an outage") {
            peer.state.downPeers.contains(failed) ? [] : ["the outage is not noticed"]
        }
        let layout = Layout(truth)
        guard truth.holders.count(where: { $0.status == .up }) >= layout.choice.writableCount else {
            return
        }
        let request = request(dataset)
        let result = try await attempt {
            try await tasks.call(peer, "add", timeout: 25_000) { try await $0.uploads.add(request) }
        }
        if case .failure(let failure) = result {
            world.report("a write failed during one outage among \(layout): \(failure)")
        }
        world.count(truth.member(failed) == nil ? .triedWithoutDisk : .triedWithoutServer)
    }
}
