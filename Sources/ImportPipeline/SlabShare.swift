import Multiformats
import PosixIO

/// The units of a `SlabPool` that one import holds. One task uses it.
package final class SlabShare {
    /// Two slabs for chunks of the largest size.
    private static let ownedUnitCount = 4
    /// These first units do not wait for full lanes, so that a short import is written while it arrives.
    private static let earlyUnitCount = 8

    private let spares: Quota
    private let workerCount: Int
    private var heldUnitCount = 0
    private var releasedUnitCount = 0

    package init(of pool: SlabPool, workers: WorkerPool) {
        spares = pool.spares
        workerCount = max(2, workers.threadCount)
    }

    deinit { release(heldUnitCount) }

    /// - Returns: `false`, without acquiring anything, if the pool has too few spares.
    package func acquire(_ count: Int) -> Bool {
        let needed = Self.spareCount(in: heldUnitCount + count) - Self.spareCount(in: heldUnitCount)
        guard spares.acquire(needed) else { return false }
        heldUnitCount += count
        return true
    }

    package func release(_ count: Int) {
        spares.release(
            Self.spareCount(in: heldUnitCount) - Self.spareCount(in: heldUnitCount - count))
        heldUnitCount -= count
        releasedUnitCount += count
    }

    /// Whether these batches occupy every worker, so that another one would only wait.
    package func saturatesWorkers(batchCount: Int, blockCount: Int) -> Bool {
        guard batchCount >= workerCount + 2 else { return false }
        return releasedUnitCount < Self.earlyUnitCount
            || blockCount >= workerCount * BatchSHA256.laneCount
    }

    private static func spareCount(in unitCount: Int) -> Int { max(0, unitCount - ownedUnitCount) }
}
