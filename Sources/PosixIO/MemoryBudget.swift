import Synchronization

/// The memory and processors that the process may use, and the sizes that follow from them.
///
/// The shares add up to more than the budget, because uploads, downloads and index builds rarely
/// reach their limits together.
package struct MemoryBudget: Sendable, Equatable {
    /// The budget for two processors. Every share is stated for it and scales in proportion.
    package static let baseByteCount = 256 << 20

    private static let installed = Mutex(MemoryBudget(byteCount: baseByteCount))

    /// The budget of this process. Set it at startup, before any pool or reader exists.
    package static var current: MemoryBudget {
        get { installed.withLock { $0 } }
        set { installed.withLock { $0 = newValue } }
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
    package var idleBufferByteCount: Int { scaled(48 << 20) }
}
