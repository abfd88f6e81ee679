import Glibc
import PeerRuntime
import Pinset
import Synchronization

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

    /// A pointer, because passing a stored property copies it, and so retains each of its tables.
    private let storage = UnsafeMutablePointer<Contents>.allocate(capacity: 1)
    /// Held for a batch of commands and for a plain read, which exclude each other.
    private let turn = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let isTurnWanted = Atomic(false)
    private let lock = UnsafeMutablePointer<pthread_rwlock_t>.allocate(capacity: 1)

    init(_ state: PinsetState) {
        storage.initialize(to: Contents(state: state))
        pthread_mutex_init(turn, nil)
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
        pthread_mutex_destroy(turn)
        turn.deallocate()
        storage.deinitialize(count: 1).deallocate()
    }

    /// For the driver, which needs no lock to read.
    var contents: Contents { unsafeAddress { UnsafePointer(storage) } }

    /// For the driver. Excludes `readIfIdle`, but not `read`.
    func takingTurn<Value>(_ body: () throws -> Value) rethrows -> Value {
        isTurnWanted.store(true, ordering: .relaxed)
        pthread_mutex_lock(turn)
        isTurnWanted.store(false, ordering: .relaxed)
        defer { pthread_mutex_unlock(turn) }
        return try body()
    }

    /// For the driver, which needs no lock to read.
    func readInTurn<Value>(_ body: (PinsetState) throws -> Value) rethrows -> Value {
        try takingTurn { try run(body, on: &storage.pointee.state) }
    }

    /// Reads the saved state on the caller's thread, unless another thread has or awaits the turn.
    func readIfIdle<Value>(_ body: (PinsetState) throws -> Value) throws -> Value? {
        guard !isTurnWanted.load(ordering: .relaxed), pthread_mutex_trylock(turn) == 0 else {
            return nil
        }
        defer { pthread_mutex_unlock(turn) }
        return try read(acceptingTentative: false, body)
    }

    func update<Value>(_ body: (inout Contents) -> Value) -> Value {
        pthread_rwlock_wrlock(lock)
        defer { pthread_rwlock_unlock(lock) }
        return body(&storage.pointee)
    }

    /// - Returns: `nil` if the state is tentative and the caller does not accept that.
    func read<Value>(
        acceptingTentative: Bool, _ body: (PinsetState) throws -> Value
    ) throws -> Value? {
        pthread_rwlock_rdlock(lock)
        defer { pthread_rwlock_unlock(lock) }
        if let closed = contents.closed { throw closed }
        guard acceptingTentative || !contents.isTentative else { return nil }
        return .some(try run(body, on: &storage.pointee.state))
    }

    /// Not inlined, so that no temporary copy of the state outlives the lock. The state is `inout` only
    /// so that the optimizer passes it without a copy.
    @inline(never)
    private func run<Value>(_ body: (PinsetState) throws -> Value, on state: inout PinsetState)
        rethrows -> Value
    {
        try body(state)
    }
}
