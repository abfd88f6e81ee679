import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import UploadService

extension BalanceDocument {
    /// Plans in steps, between which the log continues.
    init(reading driver: any ReplicatedState) async throws {
        var planner = try await driver.read { BalancePlanner($0, moveLimit: Self.moveLimit) }
        while !planner.isFinished {
            try Task.checkCancellation()
            planner = try await driver.read { [planner] state in
                var next = planner
                next.advance(in: state)
                return next
            }
        }
        self = try await driver.read { [plan = planner.plan] in BalanceDocument(plan, in: $0) }
    }

    private init(_ plan: BalancePlan, in state: PinsetState) {
        var growth: [PeerID: Int] = [:]
        for move in plan.moves {
            growth[move.from, default: 0] -= move.fileByteCount
            growth[move.to, default: 0] += move.fileByteCount
        }
        func usage(of record: PeerRecord, on holders: Set<PeerID>) -> Peer {
            let before = record.usedByteCount + record.reservedByteCount
            let after = holders.reduce(before) { $0 + (growth[$1] ?? 0) }
            var usage = Peer(
                id: record.peer.description, name: record.name,
                capacityBytes: UInt64(record.capacityByteCount), bytesBefore: UInt64(before),
                bytesAfter: UInt64(max(0, after)))
            usage.state = record.status != .up ? "down" : record.isDraining ? "draining" : nil
            return usage
        }
        self.init(
            isOn: state.modes.contains(.balancing), leastBytes: UInt64(plan.leastByteCount),
            moves: plan.moves.map { Move($0, in: state) },
            peers: state.members.map {
                usage(of: state.summary(of: $0), on: state.withDisks([$0.peer]))
            })
        toleratedFailures = plan.tolerance.map { ToleratedFailures($0, hasDisks: state.hasDisks) }
        if plan.hasFurtherRound { hasFurtherRound = true }
        guard state.hasDisks else { return }
        disks = state.holders.map { usage(of: $0, on: [$0.peer]) }
            .sorted { ($0.name, $0.id) < ($1.name, $1.id) }
    }
}

extension BalanceDocument.Move {
    fileprivate init(_ move: CopyMove, in state: PinsetState) {
        self.init(
            shard: move.shard.description, from: state.owner(of: move.from).description,
            to: state.owner(of: move.to).description, bytes: UInt64(move.fileByteCount))
        fromDisk = DiskReference(state.peer(move.from))?.id
        toDisk = DiskReference(state.peer(move.to))?.id
    }
}
