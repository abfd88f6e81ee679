import AsyncSupport
import Synchronization
import Testing

struct AsyncSemaphoreTests {
    @Test func holdersNeverExceedTheLimit() async throws {
        let (semaphore, used) = (AsyncSemaphore(limit: 5), Usage())
        try await withThrowingDiscardingTaskGroup { group in
            for number in 0..<100 {
                group.addTask {
                    let count = 1 + number % 3
                    try await semaphore.withUnits(count) {
                        #expect(used.count.add(count, ordering: .relaxed).newValue <= 5)
                        await Task.yield()
                        used.count.subtract(count, ordering: .relaxed)
                    }
                }
            }
        }
    }

    @Test func aCancelledWaiterKeepsNoUnits() async throws {
        let semaphore = AsyncSemaphore(limit: 2)
        try await semaphore.withUnits(1) {
            let waiter = Task { try await semaphore.withUnits(2) {} }
            waiter.cancel()
            await #expect(throws: CancellationError.self) { try await waiter.value }
        }
        #expect(try await semaphore.withUnits(3) { true })
    }

    @Test func anOwnerThatWaitsForItsShareDoesNotDelayOthers() async throws {
        let semaphore = AsyncSemaphore(limit: 48)
        let waiter = try await semaphore.withUnits(36, for: "slow") {
            let waiter = Task { try await semaphore.withUnits(1, for: "slow") { true } }
            while !semaphore.hasWaiters { await Task.yield() }
            try await semaphore.withUnits(9, for: "other") {}
            #expect(semaphore.hasWaiters)
            return waiter
        }
        #expect(try await waiter.value)
    }

    @Test func aWaiterThatTimesOutKeepsNoUnits() async throws {
        let semaphore = AsyncSemaphore(limit: 2)
        try await semaphore.withUnits(2) {
            await #expect(throws: AsyncSemaphore.TimedOut.self) {
                try await semaphore.withUnits(1, timeout: .milliseconds(1)) {}
            }
            #expect(!semaphore.hasWaiters)
        }
        #expect(try await semaphore.withUnits(2) { true })
    }

    private final class Usage: Sendable {
        let count = Atomic(0)
    }
}
