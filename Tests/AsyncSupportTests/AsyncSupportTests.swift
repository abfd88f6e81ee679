import AsyncSupport
import Testing

struct AsyncSupportTests {
    private actor Counter {
        var value = 0

        func incrementAcrossASuspension() async {
            let previous = value
            await Task.yield()
            value = previous + 1
        }
    }

    @Test func lockExcludesOtherTasksAcrossSuspensions() async throws {
        let (lock, counter) = (AsyncLock(), Counter())
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<200 {
                group.addTask {
                    try await lock.withLock { await counter.incrementAcrossASuspension() }
                }
            }
        }
        #expect(await counter.value == 200)
    }

    @Test func cancelledWaiterLeavesTheLockWithItsHolder() async throws {
        let lock = AsyncLock()
        try await lock.lock()
        let waiter = Task { try await lock.lock() }
        waiter.cancel()
        await #expect(throws: CancellationError.self) { try await waiter.value }
        #expect(lock.isLocked)
        lock.unlock()
        #expect(!lock.isLocked)
    }

    @Test func firstResolutionWins() async {
        let result = OneShot<Int, Never>()
        result.resolve(.success(1))
        result.resolve(.success(2))
        #expect(await result.value() == 1)
    }

    @Test func timeoutCancelsOnlyWorkThatIsStillRunning() async throws {
        let late = try await withTimeout(.zero) {
            try await OneShot<Int, CancellationError>().value(ifCancelled: CancellationError())
        }
        #expect(late == nil)
        #expect(try await withTimeout(.seconds(3600)) { 7 } == 7)
    }
}
