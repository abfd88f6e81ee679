import GRDB
import PeerRuntime
import Pinset
import Testing

@testable import LogTestSupport
@testable import ReplicatedLog

struct AuditTrailTests {
    private let actor = AuditActor(job: "test")

    private func activate(_ driver: PinsetDriver) async throws {
        _ = try await driver.appendSurely(Sample.join(1))
        _ = try await driver.appendSurely(.activateVersion(4, members: [Sample.peer(1)]))
    }

    private func actions(_ driver: PinsetDriver) async throws -> [String] {
        try await driver.auditEntries(AuditQuery()).entries.map(\.action)
    }

    @Test func aRepeatedOrRefusedCommandAddsNoEntry() async throws {
        try await LogHarness(.simulated).life { driver in
            try await activate(driver)
            let (drain, id) = (Command.drainPeer(try Sample.peer(1)), driver.makeRequestID())
            for _ in 0..<2 {
                _ = try await actor.perform { try await driver.appendSurely(drain, as: id) }
            }
            #expect(try await driver.appendSurely(Sample.forget(9)).refusal != nil)
            #expect(try await actions(driver) == ["cluster.upgrade", "peer.drain"])
            #expect(try await driver.auditEntries(AuditQuery()).entries.last?.actor == actor)
        }
    }

    @Test func aFailureToRecordFailsTheChange() async throws {
        let harness = try LogHarness()
        try await harness.life(activate)
        let driver = try await harness.open()
        try await driver.store.pool.write {
            try $0.execute(
                sql:
                    "CREATE TRIGGER fail BEFORE INSERT ON audit BEGIN SELECT RAISE(ABORT, 'x'); END"
            )
        }
        await #expect(throws: LogError.self) {
            try await harness.running(driver) { try await $0.append(.drainPeer(Sample.peer(1))) }
        }
        try await harness.life { driver in
            let peer = try await driver.read { try $0.peer(Sample.peer(1)) }
            let recorded = try await actions(driver)
            #expect(peer?.isDraining == false && recorded == ["cluster.upgrade"])
        }
    }

    @Test func anInterruptedTransferIsCompletedUpToTheSnapshot() async throws {
        struct Interrupted: Error {}
        try await LogHarness().life { source in
            try await activate(source)
            for number in UInt8(2)...6 { _ = try await source.append(Sample.join(number)) }
            let (last, expected) = (source.position.applied, try await source.auditEntries(.init()))
            _ = try await source.append(Sample.join(7))
            try await LogHarness().life { joiner in
                let page: @Sendable (AuditPosition) async throws -> [AuditEntry] = { position in
                    var query = AuditQuery(after: position)
                    query.limit = 2
                    return try await source.auditEntries(query).entries
                }
                await #expect(throws: Interrupted.self) {
                    try await joiner.completeAuditTrail(through: last) {
                        guard $0.index == .beforeFirst else { throw Interrupted() }
                        return try await page($0)
                    }
                }
                try await joiner.completeAuditTrail(through: last, fetch: page)
                #expect(try await joiner.auditEntries(AuditQuery()) == expected)
            }
        }
    }

    @Test func aRecoveryJoinsTheCopiesAndReportsAnUnreadableOne() async throws {
        let (backup, target) = (try LogHarness(), try LogHarness())
        let state = try await backup.life { driver in
            try await activate(driver)
            for number in UInt8(2)...3 { _ = try await driver.append(Sample.join(number)) }
            let state = try await driver.read { $0 }
            _ = try await driver.append(Sample.join(4))
            return state
        }
        let saved = try await StateStore(path: backup.statePath).auditEntries(AuditQuery()).entries
        let index = saved[1].position.index
        let fact = Fact(
            .audit, key: index.rawValue, sequence: index, value: AuditEntry.encoded([saved[1]]))
        let store = try StateStore(path: target.statePath)
        let failures = try store.recoverAuditTrail(
            of: state, facts: FactTable([fact]), files: [#filePath, backup.statePath], at: .zero)
        #expect(failures == [.notAStateFile(path: #filePath)])
        let recovered = try await store.auditEntries(AuditQuery()).entries
        #expect(recovered == saved.dropLast() + [.recovery(at: state.appliedIndex, time: .zero)])
    }

    @Test func anAttributedCommandCannotContainAnother() throws {
        let once = Command.attributed(try Sample.join(1), by: [actor])
        #expect(try Command(decoding: once.encoded) == once)
        #expect(throws: WireError.self) {
            try Command(decoding: Command.attributed(once, by: [actor]).encoded)
        }
    }
}
