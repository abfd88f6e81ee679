import Glibc

/// A thread of a `WorkerPool`, which the system calls on that thread can look up.
final class WorkerThread {
    let queue: JobQueue
    let number: Int

    private static let key = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    init(queue: JobQueue, number: Int) {
        self.queue = queue
        self.number = number
    }

    /// `nil` on a thread that belongs to no pool.
    static var current: WorkerThread? {
        pthread_getspecific(key).map { Unmanaged.fromOpaque($0).takeUnretainedValue() }
    }

    /// The current thread, if it belongs to the pool of the disk that contains `path`.
    static func current(serving path: String) -> WorkerThread? {
        guard let current, current.queue.disk?.contains(path) == true else { return nil }
        return current
    }

    func makeCurrent(during body: () -> Void) {
        pthread_setspecific(Self.key, Unmanaged.passUnretained(self).toOpaque())
        withExtendedLifetime(self, body)
        pthread_setspecific(Self.key, nil)
    }
}
