import GRDB
import PeerRuntime
import Pinset
import PosixIO
import Testing

@testable import LogTestSupport
@testable import ReplicatedLog

@Suite(.timeLimit(.minutes(10))) struct StateSyncTests {
    @Test(arguments: [(LogKind.solo, 2), (.simulated, 1)])
    func onlyADurableLogDefersTheSyncsOfTheState(kind: LogKind, synchronous: Int) async throws {
        let harness = try LogHarness(kind, isFaulty: false)
        let found = try await harness.life { driver in
            try await driver.store.pool.writeWithoutTransaction {
                try Int.fetchOne($0, sql: "PRAGMA synchronous")
            }
        }
        #expect(found == synchronous)
    }

    #if DEBUG
        /// The sync fails, which shows that it precedes the result, and stops the peer.
        @Test(arguments: [
            nil, Command.removeToken(digest: [UInt8](0..<32)), .setMode(.readOnly, isOn: true),
            .catalog(.removeClaims([], until: nil, keeping: [])),
        ])
        func aTrimAndAChangeByAnOperatorWaitForTheSync(change: Command?) async throws {
            let harness = try LogHarness(.simulated, isFaulty: false)
            let driver = try await harness.open()
            let loop = Task { try await driver.run() }
            defer { loop.cancel() }
            _ = try await driver.append(Sample.join(1))
            try await driver.persist()
            InjectedFaults.set(.errors, below: harness.statePath + "-wal")
            defer { InjectedFaults.set(nil, below: harness.statePath + "-wal") }
            if change == nil { _ = try await driver.append(Sample.join(2)) }
            await #expect(throws: LogError.self) {
                if let change {
                    _ = try await driver.append(change)
                } else {
                    try await driver.trimLog(through: driver.position.applied)
                }
            }
            await #expect(throws: (any Error).self) { try await loop.value }
        }
    #endif
}
