import Glibc
import PeerRuntime
import Pinset

/// The state of a `PinsetDriver`, which other threads read in place while the driver saves it.
///
/// Readers share the one copy under a lock, because a second copy would make each command duplicate
/// the tables that it changes. The driver excludes them only while it changes memory.
///
/// `@unchecked Sendable`: only the driver writes, and it holds the lock meanwhile.
final class PublishedState: @unchecked Sendable {
    struct Contents {
        var state: PinsetState
        /// Whether a crash would undo some commands in `state`.
        var isTentative = false
        /// Set once, when the state may differ from the one on disk or is no longer updated.
        var closed: LogError?
    }

    /// For the driver, which needs no lock to read.
    private(set) var contents: Contents
    private let lock = UnsafeMutablePointer<pthread_rwlock_t>.allocate(capacity: 1)

    init(_ state: PinsetState) {
        contents = Contents(state: state)
        var attributes = pthread_rwlockattr_t()
        pthread_rwlockattr_init(&attributes)
        // By default, overlapping readers would keep the driver waiting indefinitely.
        pthread_rwlockattr_setkind_np(
            &attributes, Int32(PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP))
        pthread_rwlock_init(lock, &attributes)
        pthread_rwlockattr_destroy(&attributes)
    }

    deinit {
        pthread_rwlock_destroy(lock)
        lock.deallocate()
    }

    func update<Value>(_ body: (inout Contents) -> Value) -> Value {
        pthread_rwlock_wrlock(lock)
        defer { pthread_rwlock_unlock(lock) }
        return body(&contents)
    }

    /// - Returns: `nil` if the state is tentative and the caller does not accept that.
    func read<Value>(
        acceptingTentative: Bool, _ body: (PinsetState) throws -> Value
    ) throws -> Value? {
        pthread_rwlock_rdlock(lock)
        defer { pthread_rwlock_unlock(lock) }
        if let closed = contents.closed { throw closed }
        guard acceptingTentative || !contents.isTentative else { return nil }
        return .some(try run(body))
    }

    /// Not inlined, so that no temporary copy of the state outlives the lock.
    @inline(never)
    private func run<Value>(_ body: (PinsetState) throws -> Value) rethrows -> Value {
        try body(contents.state)
    }
}
