import Multiformats
import Pinset
import ShardPlanner

/// Opens the disks of a process, closes those that fail, and reports their faults.
final class SimulatedSupervisor: Adapter {
    unowned let daemon: SimulatedDaemon
    private(set) var online: [PeerID: OpenHolder] = [:]
    /// Closed disks stay until their tasks have unwound.
    private(set) var all: [OpenHolder] = []

    init(_ daemon: SimulatedDaemon) { self.daemon = daemon }

    func start() {
        guard world.scenario.usesDisks else { return }
        tasks.every(2000, "check disks") { [self] in
            for disk in peer.disks { check(disk) }
        }
        tasks.every(2000, "report disks") { [self] in
            try await report()
        }
    }

    private func check(_ disk: SimulatedHolder) {
        let record = peer.state.peer(disk.id)
        let isUsable = disk.isMounted && (record != nil || !disk.isAttached)
        if let local = online[disk.id] {
            if !isUsable { close(local) }
        } else if isUsable, record?.owner == peer.id || record?.status != .up {
            let local = OpenHolder(disk, in: daemon, tasks: TaskScope(in: world))
            all.append(local)
            online[disk.id] = local
            local.tasks.spawn { [self] () async throws -> Void in
                if case .failure = try await attempt({ try await bringOnline(local) }) {
                    close(local)
                }
            }
        }
    }

    private func bringOnline(_ local: OpenHolder) async throws {
        let disk = local.holder
        try await local.disk("open a disk")
        disk.disk.reopen()
        disk.disk.synchronizeDirectory()
        local.intake.loadMarkers()
        if peer.state.peer(disk.id)?.disk?.owner != peer.id {
            let join = DiskJoin(
                disk: disk.id, owner: peer.id, storageID: disk.storageID, path: "/\(disk.name)",
                epoch: disk.epoch, capacityByteCount: disk.capacityByteCount,
                fault: DiskFailure(.starting))
            try await daemon.perform(.disk(.attach(join)), untilKnown: true)
            try local.checkIsOpen()
        }
        disk.isAttached = true
        if world.mistake != .reopensWithoutSweep { try await local.reconciler.recover() }
        try local.checkIsOpen()
        world.checkLossesAreReported(on: disk)
        local.isOnline = true
        local.reconciler.start()
        local.scrubber.start()
        daemon.repairer.open(local)
    }

    private func close(_ local: OpenHolder) {
        guard local.tasks.isAlive else { return }
        let disk = local.holder
        world.note("\(disk.name) is closed")
        local.tasks.kill()
        online[disk.id] = nil
        daemon.repairer.close(local)
        for upload in local.repairs { daemon.unregister(upload) }
        if !disk.isMounted, world.random(0...1) == 0 { disk.disk.losePower(&world.random) }
        world.checkFiles(on: disk)
    }

    /// Corrects the state wherever it disagrees, because a command of a previous process can be late.
    private func report() async throws {
        let domain = world.scenario.failureDomain
        if let member = peer.state.member(peer.id),
            member.storesShards != peer.storesShards || member.failureDomain != domain
        {
            try await daemon.propose(
                .disk(.configure(peer.id, storesShards: peer.storesShards, failureDomain: domain)))
        }
        for disk in peer.disks {
            guard let attachment = peer.state.peer(disk.id)?.disk, attachment.owner == peer.id
            else { continue }
            let isOnline = online[disk.id]?.isOnline == true
            guard isOnline != (attachment.fault == nil) else { continue }
            try await daemon.propose(
                .disk(.setFault(disk.id, by: peer.id, isOnline ? nil : DiskFailure(.missing))))
        }
    }
}
