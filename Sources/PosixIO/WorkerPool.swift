/// Threads that take closures from one queue, first in, first out.
///
/// For hashing and for disk calls. Those who submit bound the queue by what they own: a job that
/// holds a buffer waits for nothing else, and there are only so many buffers.
///
/// A pool starts with one thread and adds one whenever all are busy. Idle threads never wake up.
@usableFromInline
package final class WorkerPool: Sendable {
    /// The maximum number of threads.
    package let threadCount: Int
    let queue: JobQueue

    /// - Parameters:
    ///   - name: Begins the threads' names.
    ///   - niceness: How much further than the starting thread the threads stand back for others:
    ///     for work that must not slow down whoever supplies it.
    ///   - queueLimit: Most jobs waiting; whoever submits more does its job itself meanwhile.
    package convenience init(
        name: String, threadCount: Int, niceness: Int = 0, queueLimit: Int = 65_536
    ) throws(IOError) {
        try self.init(
            JobQueue(name: name, threadLimit: threadCount, jobLimit: queueLimit, disk: nil),
            niceness: niceness)
    }

    /// Creates the pool of a disk that may hang or fail on its own.
    ///
    /// The pool watches its jobs' system calls below `disk`. Files that they open there are also
    /// closed by the pool, whichever thread releases them. No job runs on the submitting thread, so
    /// do not call `shutDown`: the threads exit after the pool and its files have been released.
    ///
    /// - Parameter disk: The disk's directory, spelled as in the paths that jobs use.
    package convenience init(
        disk: String, name: String = "disk", threadCount: Int = 8, niceness: Int = 0
    ) throws(IOError) {
        try self.init(
            JobQueue(
                name: name, threadLimit: threadCount, jobLimit: .max, disk: DiskActivity(disk)),
            niceness: niceness)
    }

    private init(_ queue: JobQueue, niceness: Int) throws(IOError) {
        precondition(queue.threadLimit >= 1, "a pool has a thread")
        self.queue = queue
        threadCount = queue.threadLimit
        try queue.startThread(niceness: niceness)
    }

    /// Lets the threads finish what is queued, without waiting for them: the last reference may be
    /// one that a job held.
    deinit { queue.release() }

    /// Jobs that no thread has taken yet.
    package var waitingCount: Int { queue.waitingCount }

    /// Whether no job is queued or running, including jobs that their callers have abandoned.
    package var isIdle: Bool { queue.isIdle }

    /// How long the pool has had jobs without making progress, or the duration of the longest system
    /// call in progress on its disk if that is longer. A frozen file system still serves reads.
    package var stallDuration: Duration { queue.stallDuration(at: .now) }

    /// The number of files on the pool's disk that returned a device error in the last minute.
    /// One bad sector counts once, however often it is read.
    package var recentErrorCount: Int { queue.disk?.recentErrorCount(at: .now) ?? 0 }

    /// The latest of the errors that `recentErrorCount` counts.
    package var lastError: IOError? { queue.disk?.lastError }

    /// The error that was first passed to `fail(with:)`.
    package var failure: (any Error)? { queue.failure }

    /// Makes all queued, running and later calls of `run` and `start` throw `error` immediately.
    ///
    /// Queued jobs never start. A running job continues, so it must own all memory that it uses.
    package func fail(with error: any Error) { queue.fail(with: error) }

    /// Queues a job; never waits. The job also runs if the pool has failed.
    ///
    /// A job that comes after `shutDown`, or while too many wait, runs at once on the calling thread, so that
    /// nobody waits for it in vain.
    package func submit(_ job: @escaping @Sendable () -> Void) {
        queue.submit(JobQueue.Job(run: job))
    }

    /// Waits until all queued jobs are done and the threads have ended. Not to be called by a job.
    package func shutDown() { queue.shutDown() }
}
