import EtcdClient
import PeerRuntime
import Pinset
import Testing

@testable import LogTestSupport
@testable import ReplicatedLog

/// A peer stops if etcd has lost its last command, even if the log has grown past that index since.
@Suite(.timeLimit(.minutes(10))) struct LogRollbackTests {
    @Test(arguments: [false, true])
    func aLogThatLostTheLastAppliedCommandIsRefused(isTrimmed: Bool) async throws {
        let (harness, other) = (try LogHarness(.etcd), try LogHarness(.etcd))
        let (lost, applied) = try await harness.life { driver in
            _ = try await driver.append(Sample.join(1))
            let request = driver.makeRequestID()
            _ = try await driver.append(Sample.join(2), as: request)
            return (request, driver.position.applied)
        }
        let key = EtcdLogKeys(namespace: harness.directory).command(lost)
        _ = try await EtcdServer.shared.get().client.transact(if: [], then: [.delete(key)])

        // A peer that never saw the lost command continues the log.
        let snapshot = other.directory + "/snapshot"
        let continuing = try await PinsetDriver.open(
            path: other.statePath, log: harness.makeLog(), logger: .silent)
        try await other.running(continuing) { driver in
            _ = try await driver.append(Sample.join(3))
            let index = try await driver.store.saveSnapshot(to: snapshot)
            if isTrimmed { try await driver.trimLog(through: index) }
        }

        let returning = try await harness.open()
        await #expect(throws: LogError.diverged(applied: applied)) {
            try await returning.run { try StateSnapshot.load(from: snapshot) }
        }
    }
}
