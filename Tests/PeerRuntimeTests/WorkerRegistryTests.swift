import PeerRuntime
import Testing

struct WorkerRegistryTests {
    private struct DiskLost: Error {}

    @Test func workersOfOneNameAreSummedAndKeepTheirCountsAfterAFailure() async throws {
        let registry = WorkerRegistry()
        let first = ClosureWorker(name: "reconcile") { monitor in
            monitor.setBacklog(2)
            monitor.recordSuccess(count: 10)
        }
        let second = ClosureWorker(name: "reconcile") { monitor in
            monitor.setBacklog(3)
            monitor.recordSuccess(count: 20)
            monitor.recordFailure(DiskLost())
            #expect(registry.statuses.map(\.backlog) == [5])
            #expect(registry.statuses.map(\.state) == [.failing])
            throw DiskLost()
        }
        try await registry.run([first])
        await #expect(throws: DiskLost.self) { try await registry.run([second]) }
        let status = try #require(registry.statuses.first)
        #expect(status.state == .idle && status.backlog == 2)
        #expect(status.completedCount == 30 && status.errorCount == 1)
    }
}
