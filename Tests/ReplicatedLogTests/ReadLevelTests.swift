import Foundation
import GRDB
import PeerRuntime
import Pinset
import PosixIO
import Testing

@testable import LogTestSupport
@testable import ReplicatedLog

@Suite(.timeLimit(.minutes(10))) struct ReadLevelTests {
    @Test(arguments: [LogKind.solo, .simulated])
    func lookUpsRunWhileABatchIsBeingSaved(kind: LogKind) async throws {
        let peer = try Sample.peer(1)
        try await LogHarness(kind, isFaulty: false).life { driver in
            _ = try await driver.append(Sample.join(2))
            let disk = await blockTransactions(of: driver)
            defer { disk.signal() }
            let saved = driver.position.applied
            async let outcome = driver.append(Sample.join(1))
            while try await driver.read(.applied, { $0.peer(peer) == nil }) { await Task.yield() }
            #expect(driver.position.applied == saved)

            async let savedWhenVisible = driver.read(.committed) {
                $0.peer(peer) == nil ? nil : driver.position.applied
            }
            // Only a durable log makes a command visible before it is saved.
            if kind == .solo { disk.signal() }
            let index = try await savedWhenVisible
            disk.signal()
            #expect(index?.rawValue == saved.rawValue + (kind == .solo ? 1 : 0))
            _ = try await outcome
        }
    }

    @Test func tentativeStateIsHiddenFromReadsThatRequireDurability() throws {
        let published = PublishedState(PinsetState())
        published.update { $0.isTentative = true }
        #expect(try published.read(acceptingTentative: false) { $0.appliedIndex } == nil)
        #expect(try published.read(acceptingTentative: true) { $0.appliedIndex } == .beforeFirst)
    }

    @Test(arguments: [ReadLevel.applied, .committed])
    func lookUpsSeeReturnedOutcomesAndFailAfterShutdown(level: ReadLevel) async throws {
        let harness = try LogHarness()
        let stopped = try await harness.life { driver in
            for number in UInt8(1)...20 {
                _ = try await driver.append(Sample.join(number))
                #expect(try await driver.read(level) { $0.members.count } == Int(number))
            }
            return driver
        }
        await #expect(throws: LogError.self) { try await stopped.read(level) { $0.appliedIndex } }
    }

    @Test(arguments: [LogKind.solo, .simulated])
    func plainReadsExcludeEachOtherAndBatches(kind: LogKind) async throws {
        let soleReader = Quota(1)
        try await LogHarness(kind, isFaulty: false).life { driver in
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask {
                    for number in UInt8(1)...30 { _ = try await driver.append(Sample.join(number)) }
                }
                for _ in 0..<4 {
                    group.addTask {
                        for _ in 0..<500 {
                            try await driver.read { state in
                                #expect(soleReader.acquire())
                                #expect(state.appliedIndex == driver.position.applied)
                                soleReader.release()
                            }
                        }
                    }
                }
            }
        }
    }

    /// Occupies SQLite's writer until the result is signalled.
    private func blockTransactions(of driver: PinsetDriver) async -> DispatchSemaphore {
        let release = DispatchSemaphore(value: 0)
        await withCheckedContinuation { (blocked: CheckedContinuation<Void, Never>) in
            driver.store.pool.asyncWriteWithoutTransaction { _ in
                blocked.resume()
                release.wait()
            }
        }
        return release
    }
}
