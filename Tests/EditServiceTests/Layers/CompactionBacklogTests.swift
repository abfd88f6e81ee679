import AsyncSupport
import PeerRuntime
import Pinset
import Testing

@testable import ClusterCore

@Suite(.timeLimit(.minutes(10))) struct CompactionBacklogTests {
    @Test func aPeerThatIsNoLongerResponsibleReportsNoBacklog() async throws {
        try await StandalonePeer.run { host in
            let compactor = Self.compactorWithBacklog(on: host)
            try await host.peer.commits.driver.perform(.setMode(.readOnly, isOn: true))
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await compactor.run() }
                defer { group.cancelAll() }
                try await Backoff().wait { compactor.monitor.status.backlog == 0 }
            }
            #expect(compactor.monitor.status.backlog == 0)
        }
    }

    private static func compactorWithBacklog(on host: StandalonePeer) -> Compactor {
        let compactor = Compactor(
            host.peer.commits, reader: host.reader, budget: RepairBudget(bytesPerSecond: 1 << 30),
            interval: .milliseconds(30))
        compactor.monitor.setBacklog(1)
        return compactor
    }
}
