import Synchronization

/// A read that is under way; it ends when nobody refers to it any more.
package final class ReadLease: Sendable {
    /// Reads are counted through the life of the store.
    package let number: UInt64
    private let end: @Sendable () -> Void

    package init(number: UInt64, _ end: @escaping @Sendable () -> Void) {
        self.number = number
        self.end = end
    }

    deinit {
        end()
    }
}

/// Calls back when nobody refers to it any more.
final class ReleaseSignal: Sendable {
    private let body: @Sendable () -> Void
    private let isArmed = Mutex(true)

    init(_ body: @escaping @Sendable () -> Void) {
        self.body = body
    }

    deinit {
        if isArmed.withLock({ $0 }) { body() }
    }

    func disarm() { isArmed.withLock { $0 = false } }
}
