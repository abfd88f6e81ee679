import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The staged files of one upload, and their deliveries.
final class SimulatedSpool: Adapter {
    unowned let daemon: SimulatedDaemon
    /// The blocks of the open shard, written or replayed.
    var openBlocks: [Block] = []
    private let plan: CommitMachine.Plan
    /// By shard number.
    private var deliveries: [SimulatedDelivery] = []
    private var results: [Int: TaskScope.Pending<Void>] = [:]
    private var isReplaying = false

    init(_ plan: CommitMachine.Plan, in daemon: SimulatedDaemon) {
        self.plan = plan
        self.daemon = daemon
    }

    func start(number: Int, mode: CommitMachine.WriterMode, mayOmitSpool: Bool) {
        let delivery = SimulatedDelivery(number: number, of: plan, in: daemon)
        deliveries.append(delivery)
        openBlocks = []
        isReplaying = mode == .replay
        if isReplaying { return }
        peer.disk.staging[delivery.place] = SimulatedDisk.Staged()
        delivery.openStreams(mayOmitSpool: mayOmitSpool)
    }

    func write(_ block: Block, number: Int) async throws {
        try await daemon.disk("write a block", needsSpace: true)
        let place = deliveries[number].place
        world.checkIsReserved(openBlocks.fileByteCount, at: place)
        peer.disk.staging[place]?.blocks.append(block)
    }

    func synchronize() async throws {
        try await daemon.disk("sync staged files")
        for (place, staged) in peer.disk.staging where place.upload == plan.upload {
            peer.disk.staging[place]?.syncedCount = staged.blocks.count
        }
    }

    /// Truncates the replayed file to its acknowledged blocks. It may already be installed.
    func reopen(number: Int) throws {
        let place = deliveries[number].place
        var found = peer.disk.staging[place]?.blocks
        if found == nil, let copy = daemon.intake.newestCopy(at: place),
            peer.disk.files[copy] != nil
        {
            found = world.content.blocks(of: copy.shard)
        }
        guard found?.starts(with: openBlocks) == true else {
            world.checkMayDiscard(place)
            throw Failure.disk
        }
        peer.disk.staging[place] = SimulatedDisk.Staged(
            blocks: openBlocks, syncedCount: openBlocks.count)
        isReplaying = false
    }

    func close(number: Int, as shard: CID) async throws {
        guard isReplaying else { return try await synchronize() }
        let delivery = deliveries[number]
        guard daemon.intake.newestCopy(at: delivery.place)?.shard == shard,
            let installed = peer.disk.copies(of: shard).last
        else { return try reopen(number: number) }
        daemon.store.claim(installed)
        delivery.own = installed
    }

    func deliver(number: Int, then sequel: FinalSeal.Sequel) {
        let (delivery, shard) = (deliveries[number], world.content.shard(openBlocks))
        results[number] = tasks.spawn { try await delivery.run(shard, then: sequel) }
    }

    func awaitDelivery(number: Int) async throws {
        guard let result = results[number] else {
            preconditionFailure("shard \(number) is not in delivery")
        }
        try await tasks.wait(for: result).get()
    }

    func stop() async throws {
        for delivery in deliveries { delivery.cancel() }
        for number in results.keys.sorted() {
            try await attempt { try await awaitDelivery(number: number) }
        }
    }

    func takeClaims() -> [(Place, ShardCopyID)] {
        defer { for delivery in deliveries { delivery.own = nil } }
        return deliveries.compactMap { delivery in delivery.own.map { (delivery.place, $0) } }
    }
}
