import Multiformats
import ShardPlanner

/// Anticipates the moves that need no rebalance: those of drains, and those of repair.
extension CapacityOutlook {
    package struct Moves: Equatable, Sendable {
        /// Why a drain would not finish.
        package enum Obstacle: Sendable {
            /// The remaining disks are too few or too small.
            case space
            /// The data fits only in the space that a drain leaves to uploads.
            case margin
            /// The data fits only with less protection.
            case protection
        }

        /// The files that drains copy.
        package var drainByteCount = 0
        package var obstacle: Obstacle?
        /// The files that repair adds, or moves to places where their shards survive more.
        package var repairByteCount = 0
    }

    /// Shards that get new places. The estimate places all of their files again.
    private struct Batch {
        var shards: [Redundancy: Int] = [:]
        var files: [PeerID: Int] = [:]
        var movedByteCount = 0
        /// The shards that do not have the best protection now.
        var weakerByteCount = 0

        mutating func add(_ group: Group, movingFiles count: Int) {
            add(group, as: group.redundancy, writingFiles: count)
        }

        mutating func add(_ group: Group, as redundancy: Redundancy, writingFiles count: Int) {
            shards[redundancy, default: 0].addClamping(group.byteCount)
            for holder in group.holders {
                files[holder, default: 0].addClamping(group.byteCountPerHolder)
            }
            let fileByteCount = group.byteCount / (redundancy.scheme?.dataCount ?? 1)
            for _ in 0..<count { movedByteCount.addClamping(fileByteCount) }
        }
    }

    /// Assumes that drains and repair have done what they can. A second call changes nothing.
    ///
    /// - Parameter adapts: Also converts the shards whose automatic redundancy the disks outgrow.
    package mutating func settle(adapts: Bool = false) {
        let conversions = adapts ? adaptations(of: movable.keys) : [:]
        var (drained, repaired) = pendingBatches(with: conversions)
        for (old, new) in conversions {
            let byteCount = movable.removeValue(forKey: old) ?? 0
            movable[new, default: 0].addClamping(byteCount)
        }
        if displacedByteCount > 0 {
            drained.shards[.replicas(min: 1, max: 1), default: 0].addClamping(displacedByteCount)
            drained.movedByteCount.addClamping(displacedByteCount)
        }
        groups = []
        displacedByteCount = 0
        if !drained.shards.isEmpty { drain(drained) }
        if !repaired.shards.isEmpty { repair(repaired) }
        disks.removeAll { [removed] in removed.contains($0.peer) }
    }

    private func pendingBatches(with conversions: [Redundancy: Redundancy]) -> (
        drained: Batch, repaired: Batch
    ) {
        let sites = Dictionary(uniqueKeysWithValues: disks.map { ($0.peer, $0.site) })
        let tolerances = movable.keys.reduce(into: [Redundancy: Tolerance]()) {
            $0[$1] = demand(for: $1).bestTolerance(on: disks)
        }
        var drained = Batch()
        var repaired = Batch()
        for group in groups {
            let (scheme, best) = (group.redundancy.scheme, tolerances[group.redundancy])
            let all = group.holders.compactMap { sites[$0] }
            let staying = all.filter { !leaving.contains($0.peer) }
            if let new = conversions[group.redundancy] {
                let keptCount = scheme == nil && new.scheme == nil ? staying.count : 0
                let count = max(0, new.targetFileCount - keptCount)
                if staying.count == all.count {
                    repaired.add(group, as: new, writingFiles: count)
                } else {
                    drained.add(group, as: new, writingFiles: count)
                }
                continue
            }
            let count =
                best.map { Self.moveCount(from: staying, to: $0, scheme: scheme) }
                ?? max(0, min(all.count, group.redundancy.targetFileCount) - staying.count)
            guard count > 0 else { continue }
            if staying.count == all.count {
                repaired.add(group, movingFiles: count)
                continue
            }
            drained.add(group, movingFiles: count)
            if let best, !Tolerance(of: all, scheme: scheme).covers(best) {
                drained.weakerByteCount.addClamping(group.byteCount)
            }
        }
        return (drained, repaired)
    }

    /// The files that a shard lacks for a tolerance, and those that crowd a host or a zone.
    private static func moveCount(from sites: [Site], to best: Tolerance, scheme: ErasureScheme?)
        -> Int
    {
        let missing = max(0, best.disks + (scheme?.dataCount ?? 1) - sites.count)
        let found = Tolerance(of: sites, scheme: scheme)
        let isMisplaced =
            best.hosts >= found.hosts && best.zones >= found.zones
            && (best.hosts > found.hosts || best.zones > found.zones)
        guard isMisplaced else { return missing }
        func excess<Domain: Hashable>(_ failures: Int, _ domain: (Site) -> Domain) -> Int {
            guard failures > 0 else { return 0 }
            return Dictionary(grouping: sites, by: domain).values.reduce(0) {
                $0 + max(0, $1.count - best.disks / failures)
            }
        }
        return missing + max(excess(best.hosts) { $0.machine }, excess(best.zones) { $0.zone })
    }

    private mutating func drain(_ batch: Batch) {
        let emptied = disks(without: batch.files)
        var targets = emptied
        if !leaving.isSubset(of: failed) {
            // See `PeerRecord.spareByteCount`. A disk that is fuller already keeps what it has.
            for (index, disk) in disks.enumerated() {
                targets[index].capacityByteCount = max(
                    PeerRecord.drainLimit(ofCapacity: disk.capacityByteCount),
                    disk.usedByteCount + disk.reservedByteCount)
            }
        }
        let placed = place(batch.shards, on: targets)
        moves.drainByteCount = batch.movedByteCount
        if !placed.fits {
            moves.obstacle = place(batch.shards, on: emptied).fits ? .margin : .space
        } else if placed.weakerByteCount > batch.weakerByteCount {
            moves.obstacle = .protection
        }
        adopt(placed.disks, isComplete: placed.fits)
    }

    /// Repair moves a shard only to a better place, so one that has none stays.
    private mutating func repair(_ batch: Batch) {
        let placed = place(batch.shards, on: disks(without: batch.files))
        guard placed.fits else { return }
        let gained = zip(placed.disks, disks).reduce(into: 0) {
            $0.addClamping(max(0, $1.0.usedByteCount - $1.1.usedByteCount))
        }
        let total = batch.shards.values.reduce(0.0) { $0 + Double($1) }
        let share = max(0, 1 - Double(placed.weakerByteCount) / max(1, total))
        moves.repairByteCount =
            placed.weakerByteCount == 0
            ? batch.movedByteCount : min(gained, Int(share * Double(batch.movedByteCount)))
        adopt(placed.disks, isComplete: true)
    }

    /// - Parameter isComplete: Otherwise, the files that have no new place stay where they are.
    private mutating func adopt(_ placed: [PeerCapacity], isComplete: Bool) {
        for (index, disk) in disks.enumerated() {
            let growth = placed[index].usedByteCount - disk.usedByteCount
            guard isComplete || growth > 0 else { continue }
            disks[index].usedByteCount += growth
            movableOnDisk[disk.peer] = max(0, movableOnDisk[disk.peer, default: 0] + growth)
        }
    }
}
