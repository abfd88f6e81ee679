import DequeModule

/// The jobs and threads of a `WorkerPool`. The threads retain the queue, but not the pool.
final class JobQueue: Sendable {
    struct Job: Sendable {
        let run: @Sendable () -> Void
        /// Resumes the task that waits for the job. Without it, the job also runs after a failure.
        var abort: (@Sendable (any Error) -> Void)?
    }

    private struct State {
        var waiting = Deque<Job>()
        /// By thread number.
        var running: [Int: Job] = [:]
        var threads: [PosixThread] = []
        var startedCount = 1
        /// The pool, and each open file that the pool must close.
        var userCount = 1
        var isClosed = false
        var failure: (any Error)?
        /// When a job last completed, or arrived at an idle pool.
        var lastProgress = ContinuousClock.now

        var isIdle: Bool { waiting.isEmpty && running.isEmpty }
    }

    let threadLimit: Int
    let disk: DiskActivity?
    private let name: String
    private let jobLimit: Int
    private let state = Monitor(State())

    init(name: String, threadLimit: Int, jobLimit: Int, disk: DiskActivity?) {
        self.name = name
        self.threadLimit = threadLimit
        self.jobLimit = jobLimit
        self.disk = disk
    }

    var waitingCount: Int { state.withLock { $0.waiting.count } }
    var isIdle: Bool { state.withLock { $0.isIdle } }
    var failure: (any Error)? { state.withLock { $0.failure } }

    func stallDuration(at now: ContinuousClock.Instant) -> Duration {
        guard let last = state.withLock({ $0.isIdle ? nil : $0.lastProgress }) else { return .zero }
        return max(.zero, now - (disk?.stallStart(lastJob: last) ?? last))
    }

    func submit(_ job: Job) {
        let (isQueued, failure) = state.withLock { state -> (Bool, (any Error)?) in
            if let failure = state.failure, job.abort != nil { return (false, failure) }
            guard !state.isClosed, state.waiting.count < jobLimit else { return (false, nil) }
            if state.isIdle { state.lastProgress = .now }
            state.waiting.append(job)
            return (true, nil)
        }
        if let failure {
            job.abort?(failure)
        } else if isQueued {
            state.wakeOne()
        } else {
            job.run()
        }
    }

    func fail(with error: any Error) {
        // Jobs are released outside the lock: a file that they retain submits its own closing.
        let jobs = state.withLock { state -> [Job] in
            guard state.failure == nil else { return [] }
            state.failure = error
            var jobs = Array(state.running.values)
            for _ in 0..<state.waiting.count {
                guard let job = state.waiting.popFirst() else { break }
                if job.abort == nil { state.waiting.append(job) } else { jobs.append(job) }
            }
            return jobs
        }
        for job in jobs { job.abort?(error) }
    }

    // MARK: Lifetime

    /// Keeps the threads running until a matching `release`.
    func retain() { state.withLock { $0.userCount += 1 } }

    func release() {
        let isLast = state.withLock { state in
            state.userCount -= 1
            return state.userCount == 0
        }
        if isLast { close() }
    }

    func shutDown() {
        close()
        while let thread = state.withLock({ $0.threads.popLast() }) { thread.join() }
    }

    private func close() {
        state.withLock { $0.isClosed = true }
        state.wakeAll()
    }

    // MARK: Threads

    func startThread(number: Int = 0, niceness: Int = 0) throws(IOError) {
        let thread = try PosixThread(name: "\(name)-\(number)", niceness: niceness) { [self] in
            WorkerThread(queue: self, number: number).makeCurrent {
                while runNext(on: number) {}
            }
        }
        state.withLock { $0.threads.append(thread) }
    }

    /// - Returns: `false` if the queue is closed and empty.
    private func runNext(on number: Int) -> Bool {
        let (job, spare) = state.wait { state -> (Job?, Int?)? in
            guard let job = state.waiting.popFirst() else {
                return state.isClosed ? (nil, nil) : nil
            }
            state.running[number] = Job(run: {}, abort: job.abort)
            guard state.running.count == state.startedCount, state.startedCount < threadLimit else {
                return (job, nil)
            }
            state.startedCount += 1
            return (job, state.startedCount - 1)
        }
        guard let job else { return false }
        // The new thread inherits this one's niceness. If it cannot start, the others do its work.
        if let spare { try? startThread(number: spare) }
        job.run()
        // The job's result may retain files, so it is released outside the lock.
        _ = state.withLock { state in
            state.lastProgress = .now
            return state.running.removeValue(forKey: number)
        }
        return true
    }
}
