import Glibc
import Synchronization

/// The memory and processors that the process may use, and the sizes that follow from them.
///
/// The shares add up to more than the budget, because uploads, downloads and index builds rarely
/// reach their limits together.
package struct MemoryBudget: Sendable, Equatable {
    /// The budget for two processors. Every share is stated for it and scales in proportion.
    package static let baseByteCount = 256 << 20
    /// The program itself and the buffers that each request owns leave no use for less.
    package static let minimumByteCount = 128 << 20

    /// The physical memory, or the control group's limit if that is lower.
    package static var limitByteCount: Int {
        let physical = sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
        return min(physical, ControlGroupLimits.current.memoryByteCount ?? .max)
    }

    /// The default budget: 128 MiB per processor, from 256 MiB to 4 GiB.
    ///
    /// It grows only to a quarter of the limit, which leaves memory for the state, etcd and the page
    /// cache. Below a limit of 512 MiB it shrinks to half of the limit, or the minimum.
    package static func automatic(
        processorCount: Int = ProcessorCount.available, limitByteCount: Int = limitByteCount
    ) -> MemoryBudget {
        let grown = min(processorCount * baseByteCount / 2, limitByteCount / 4, 4 << 30)
        let byteCount = max(grown, min(baseByteCount, limitByteCount / 2), minimumByteCount)
        return MemoryBudget(byteCount: (byteCount >> 20) << 20, processorCount: processorCount)
    }

    private static let installed = Mutex(MemoryBudget(byteCount: baseByteCount))

    /// The budget of this process. Set it at startup, before any pool or reader exists.
    package static var current: MemoryBudget {
        get { installed.withLock { $0 } }
        set {
            installed.withLock { $0 = newValue }
            MappingPool.shared.setIdleByteLimit(newValue.idleBufferByteCount)
        }
    }

    package let byteCount: Int
    package let processorCount: Int

    package init(byteCount: Int, processorCount: Int = ProcessorCount.available) {
        self.byteCount = byteCount
        self.processorCount = processorCount
    }

    /// Scales a size or count that is right for `baseByteCount`.
    package func scaled(_ base: Int) -> Int {
        max(1, base * (byteCount >> 20) / (Self.baseByteCount >> 20))
    }

    /// Pooled buffers that are kept for reuse.
    package var idleBufferByteCount: Int { scaled(96 << 20) }
}
