import Testing

@testable import ShardReading

struct ReadBudgetTests {
    private static let byteCount = 1 << 20

    @Test func theNewestReaderDoesNotWaitForAllEarlierOnes() async throws {
        let budget = ReadBudget(limit: Self.byteCount)
        var held: [ReadBudget.Reservation] = [try await budget.reserve(Self.byteCount)]
        try await withThrowingTaskGroup(of: (Int, ReadBudget.Reservation).self) { group in
            for number in 0..<6 {
                group.addTask { (number, try await budget.reserve(Self.byteCount)) }
                while budget.waiterCount <= number { await Task.yield() }
            }
            var order: [Int] = []
            held = []
            while let number = try await group.next()?.0 { order.append(number) }
            #expect(order == [5, 0, 4, 1, 3, 2])
        }
        #expect(held.isEmpty && budget.usedByteCount == 0)
    }

    @Test func revocableMemoryIsReusedOnlyForOneTurn() async throws {
        let before = ContinuousClock.now
        let memory = try await ReadBudget(limit: Self.byteCount).reserve(Self.byteCount)
        #expect(memory.isReusable(for: Self.byteCount, at: before))
        #expect(!memory.isReusable(for: Self.byteCount + 1, at: before))
        #expect(!memory.isReusable(for: Self.byteCount, at: .now + ReadBudget.turn))
    }
}
