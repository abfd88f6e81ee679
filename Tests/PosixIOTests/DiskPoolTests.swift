import Glibc
import Synchronization
import Testing

@testable import PosixIO

@Suite(.timeLimit(.minutes(10))) struct DiskPoolTests {
    private struct Offline: Error {}

    /// Blocks jobs until it is opened.
    private final class Gate: Sendable {
        let entered = Completion<Void>()
        private let isOpen = Monitor(false)

        func pass() {
            entered.resolve(.success(()))
            isOpen.wait { $0 ? () : nil }
        }

        func open() {
            isOpen.withLock { $0 = true }
            isOpen.wakeAll()
        }
    }

    private let disk = TemporaryDirectory()

    private func wait(until condition: () -> Bool) async throws {
        while !condition() { try await Task.sleep(for: .milliseconds(2)) }
    }

    @Test func failureAbortsRunningQueuedAndLaterJobs() async throws {
        let pool = try WorkerPool(disk: disk.path, threadCount: 1)
        let gate = Gate()
        let ran = Mutex([String]())
        let running = pool.start { gate.pass() }
        try await gate.entered.value()
        let queued = pool.start { ran.withLock { $0.append("queued") } }
        pool.submit { ran.withLock { $0.append("cleanup") } }
        pool.fail(with: Offline())
        let later = pool.start { ran.withLock { $0.append("later") } }
        for job in [running, queued, later] {
            await #expect(throws: Offline.self) { try await job.value() }
        }
        #expect(!pool.isIdle)
        gate.open()
        try await wait { pool.isIdle }
        #expect(ran.withLock { $0 } == ["cleanup"])
    }

    @Test func aCancelledCallerDoesNotWaitAndItsQueuedJobIsSkipped() async throws {
        let pool = try WorkerPool(disk: disk.path, threadCount: 1)
        let gate = Gate()
        let ran = Atomic(false)
        let running = Task { try await pool.runUnlessCancelled { gate.pass() } }
        try await gate.entered.value()
        let queued = Task {
            try await pool.runUnlessCancelled { ran.store(true, ordering: .relaxed) }
        }
        try await wait { pool.waitingCount == 1 }
        for task in [running, queued] {
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
        }
        gate.open()
        try await wait { pool.isIdle }
        let hasRun = ran.load(ordering: .relaxed)
        #expect(!hasRun)
    }

    @Test func threadsAreAddedWhileAllAreBusy() async throws {
        let pool = try WorkerPool(disk: disk.path, threadCount: 3)
        let gates = [Gate(), Gate(), Gate(), Gate()]
        for gate in gates { pool.submit { gate.pass() } }
        for gate in gates.dropLast() { try await gate.entered.value() }
        #expect(pool.waitingCount == 1)
        for gate in gates { gate.open() }
    }

    @Test func onlyABusyPoolStalls() async throws {
        let pool = try WorkerPool(disk: disk.path)
        let later = ContinuousClock.now + .seconds(3600)
        #expect(pool.queue.stallDuration(at: later) == .zero)
        let gate = Gate()
        pool.submit { gate.pass() }
        #expect(pool.queue.stallDuration(at: later) > .seconds(3000))
        gate.open()
        try await wait { pool.isIdle }
        #expect(pool.queue.stallDuration(at: later) == .zero)
    }

    @Test func systemCallsOfALongJobAreProgress() async throws {
        let pool = try WorkerPool(disk: disk.path)
        let (gate, call) = (Gate(), Completion<ContinuousClock.Instant>())
        let job = pool.start { [path = disk.path] in
            call.resolve(.success(.now))
            _ = try FileSystem.loadStatus(path)
            gate.pass()
        }
        try await gate.entered.value()
        #expect(pool.queue.stallDuration(at: try await call.value()) == .zero)
        gate.open()
        try await job.value()
    }

    @Test func errorsCountOncePerFileOfTheDiskAndExpire() async throws {
        let pool = try WorkerPool(disk: "/mnt/d1")
        try await pool.run {
            for path in ["/mnt/d1/a", "/mnt/d1/a", "/mnt/d1/b", "/mnt/d10/c"] {
                _ = IOError("read", path, .system(EIO))
            }
            _ = IOError("write", "/mnt/d1/d", .system(ENOSPC))
            _ = IOError("read", "/mnt/d1/e", .endOfFile(offset: 0, missingByteCount: 1))
        }
        #expect(pool.recentErrorCount == 2)
        #expect(pool.lastError?.path == "/mnt/d1/b")
        #expect(pool.queue.disk?.recentErrorCount(at: .now + .seconds(61)) == 0)
    }

    @Test func aFileIsClosedByThePoolThatOpenedIt() async throws {
        let pool = try WorkerPool(disk: disk.path, threadCount: 1)
        let lock = Mutex<DirectoryLock?>(nil)
        try await pool.run { [path = disk.path] in
            try lock.withLock { $0 = try DirectoryLock(path) }
        }
        let gate = Gate()
        pool.submit { gate.pass() }
        try await gate.entered.value()
        pool.fail(with: Offline())
        lock.withLock { $0 = nil }
        #expect(throws: DirectoryLockError.self) { try DirectoryLock(disk.path) }
        gate.open()
        // A child process of another test may share the descriptor until it calls exec.
        try await wait { (try? DirectoryLock(disk.path)) != nil }
    }

    #if DEBUG
        @Test func aFullDiskCanBeLocked() throws {
            try FileSystem.saveFile(disk.file("lock"), [])
            InjectedFaults.set(.full, below: disk.path)
            defer { InjectedFaults.set(nil, below: disk.path) }
            let lock = try DirectoryLock(disk.path)
            #expect(throws: DirectoryLockError.held(directory: disk.path, processID: nil)) {
                try DirectoryLock(disk.path)
            }
            withExtendedLifetime(lock) {}
        }

        @Test func aFrozenDiskStallsAlthoughReadsSucceed() async throws {
            let (pool, path) = (try WorkerPool(disk: disk.path), disk.file("a"))
            try FileSystem.saveFile(path, [1])
            InjectedFaults.set(.frozen, below: disk.path)
            defer { InjectedFaults.set(nil, below: disk.path) }
            let write = pool.start { try FileSystem.saveFile(path, [2]) }
            var readStart = ContinuousClock.now
            repeat {
                readStart = .now
                #expect(try await pool.run { try FileSystem.loadFile(path) } == [1])
            } while pool.queue.stallDuration(at: readStart) == .zero
            InjectedFaults.set(.healthy, below: disk.path)
            try await write.value()
            #expect(try FileSystem.loadFile(path) == [2])
        }
    #endif
}
