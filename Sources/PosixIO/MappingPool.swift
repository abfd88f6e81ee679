import Glibc
import Synchronization

/// Anonymous memory that is unmapped with the last reference.
///
/// `@unchecked Sendable`: it has one `AlignedBuffer` or the pool as its owner.
final class Mapping: @unchecked Sendable {
    let base: UnsafeMutableRawPointer
    let byteCount: Int

    private static let hugePageByteCount = 2 << 20

    init(byteCount: Int) {
        precondition(byteCount > 0, "an empty buffer has no address")
        // Linux aligns a mapping to huge pages only if its length is a multiple of their size.
        let usedByteCount = Self.round(byteCount, upTo: Int(getpagesize()))
        let mappedByteCount =
            byteCount > Self.hugePageByteCount
            ? Self.round(byteCount, upTo: Self.hugePageByteCount) : usedByteCount
        let memory = mmap(
            nil, mappedByteCount, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        guard let memory, memory != MAP_FAILED else {
            fatalError("cannot allocate a buffer of \(byteCount) bytes")
        }
        if mappedByteCount > usedByteCount {
            munmap(memory + usedByteCount, mappedByteCount - usedByteCount)
        }
        // open(2) forbids direct I/O on private mappings during a fork, which starts etcd.
        madvise(memory, byteCount, MADV_DONTFORK)
        // Huge pages are cheaper to fault in, to look up and to pin for direct I/O. This is a hint.
        if byteCount >= Self.hugePageByteCount { madvise(memory, byteCount, MADV_HUGEPAGE) }
        base = memory
        self.byteCount = byteCount
    }

    deinit { munmap(base, byteCount) }

    private static func round(_ count: Int, upTo unit: Int) -> Int {
        (count + unit - 1) / unit * unit
    }
}

/// The idle memory behind `AlignedBuffer.pooled`. It does not limit the memory in use.
package final class MappingPool: Sendable {
    package static let shared = MappingPool(idleByteLimit: MemoryBudget.current.idleBufferByteCount)

    /// Room for alignment and block headers around a payload whose size is a power of two.
    private static let marginByteCount = 16 << 10
    private static let smallestByteCount = 64 << 10

    private struct Idle {
        /// The most recently used is last.
        var mappings: [Mapping] = []
        var byteCount = 0
        /// How many of the first mappings have been idle since the last `trimUnused`.
        var unusedCount = 0

        mutating func remove(at index: Int) -> Mapping {
            if index < unusedCount { unusedCount -= 1 }
            byteCount -= mappings[index].byteCount
            return mappings.remove(at: index)
        }
    }

    private let idleByteLimit: Atomic<Int>
    private let idle = Mutex(Idle())

    package init(idleByteLimit: Int) { self.idleByteLimit = Atomic(idleByteLimit) }

    func setIdleByteLimit(_ limit: Int) { idleByteLimit.store(limit, ordering: .relaxed) }

    package var idleByteCount: Int { idle.withLock { $0.byteCount } }

    /// The memory that a pooled buffer of this size may occupy.
    package static func capacity(for byteCount: Int) -> Int {
        var payload = smallestByteCount
        while payload + marginByteCount < byteCount { payload *= 2 }
        return payload + marginByteCount
    }

    /// Returns the memory that has been idle since the previous call to the system.
    package func trimUnused() {
        _ = idle.withLock { idle in
            let evicted = (0..<idle.unusedCount).map { _ in idle.remove(at: 0) }
            idle.unusedCount = idle.mappings.count
            return evicted
        }
    }

    func take(atLeast byteCount: Int) -> Mapping {
        let capacity = Self.capacity(for: byteCount)
        let slack = idleByteLimit.load(ordering: .relaxed) / 4
        var evicted: [Mapping] = []
        let reused = idle.withLock { idle -> Mapping? in
            if let index = idle.mappings.lastIndex(where: { $0.byteCount == capacity }) {
                return idle.remove(at: index)
            }
            // New memory replaces idle memory of other sizes, so that this hardly adds to the peak.
            let target = max(slack, idle.byteCount - capacity)
            while idle.byteCount > target { evicted.append(idle.remove(at: 0)) }
            return nil
        }
        evicted.removeAll()
        return reused ?? Mapping(byteCount: capacity)
    }

    /// Evicts the least recently used mappings, which are unmapped outside the lock.
    func keep(_ mapping: Mapping) {
        _ = idle.withLock { idle in
            idle.mappings.append(mapping)
            idle.byteCount += mapping.byteCount
            var evicted: [Mapping] = []
            while idle.byteCount > idleByteLimit.load(ordering: .relaxed) {
                evicted.append(idle.remove(at: 0))
            }
            return evicted
        }
    }
}
