import Testing

@testable import PosixIO

struct DescriptorBudgetTests {
    @Test(arguments: [(2, 0, 518), (32, 12, 752), (256, 256, 4352)])
    func theMinimumGrowsWithProcessorsAndDisks(processors: Int, disks: Int, minimum: Int) throws {
        func budget(_ limit: Int) -> DescriptorBudget {
            DescriptorBudget(limit: limit, diskCount: disks, processorCount: processors)
        }
        try budget(minimum).checkMinimum()
        #expect(throws: DescriptorBudget.TooSmall(limit: minimum - 1, minimum: minimum)) {
            try budget(minimum - 1).checkMinimum()
        }
    }

    @Test(arguments: [752, 1024, 4096, 65_536, 1 << 30], 1...5)
    func theSharesLeaveTheReserveAndAQuarterOfTheRest(limit: Int, listenerCount: Int) {
        let budget = DescriptorBudget(
            limit: limit, listenerCount: listenerCount, diskCount: 12, processorCount: 32)
        let shared =
            listenerCount * budget.acceptedCount + budget.cachedShardCount + budget.scratchFileCount
        #expect(shared <= (limit - 368) * 3 / 4)
        // An idle connection is evicted only after a further one has been accepted.
        #expect(budget.acceptedCount > budget.connectionCount)
        #expect(budget.connectionCount > 16)
    }

    @Test func theLimitOfThePackagedUnitAllowsTheMaximumOnEveryListener() {
        let budget = DescriptorBudget(
            limit: 524_288, listenerCount: 5, diskCount: 256, processorCount: 256)
        #expect(budget.connectionCount == 8192)
    }
}
