import EtcdClient
import Pinset
import Testing

@testable import LogTestSupport
@testable import PeerRuntime
@testable import ReplicatedLog

/// The compaction of an external etcd that other applications may use.
@Suite(.timeLimit(.minutes(10))) struct SharedEtcdTests {
    @Test(arguments: [("/app/key", true), ("ingestd.", true), ("ingestd-another/head", false)])
    func aTrimKeepsTheHistoryOfOtherApplications(key: String, isForeign: Bool) async throws {
        let server = try EtcdServer()
        let log = EtcdLog(
            client: server.client, namespace: "ingestd-test", limits: .patient,
            compaction: .unlessShared)
        defer { log.close() }
        _ = try await log.history()
        _ = try await server.client.transact(if: [], then: [.put(Array(key.utf8), value: [1])])
        let command = try Sample.join(1)
        try await log.propose(
            Proposal(
                requestID: RequestID(proposerIndex: .beforeFirst, high: 0, low: 1),
                time: .wallClock(), command: command, commandBytes: command.encoded))
        let index = try await log.newestIndex()
        try await log.trim(through: index)

        let status = try await EtcdStorageStatus(
            probing: server.client, isManaged: false, compaction: .unlessShared)
        #expect(status.isCompactionSuspended == isForeign)
        #expect(try await !EtcdCompaction.unlessShared.reclaimSpace(on: server.client))
        do {
            try await server.client.compact(through: index.rawValue)
            #expect(isForeign)
        } catch EtcdError.refused {
            #expect(!isForeign)
        }
    }

    @Test func keysThatTheRoleCannotReadCountAsForeign() async throws {
        let server = try await CannedServer(#"{"code": 7, "message": "permission denied"}"#)
        let client = EtcdClient(endpoints: [server.url])
        #expect(try await EtcdCompaction.unlessShared.isSuspended(on: client))
    }

    @Test(arguments: [EtcdCompaction.unlessShared, .never])
    func aFullSharedEtcdIsCompactedUnlessThatIsDisabled(compaction: EtcdCompaction) async throws {
        let server = try await CannedServer { path in
            path == "/v3/kv/range"
                ? .success(#"{"header": {"revision": "9"}, "kvs": [{"key": "YQ=="}]}"#)
                : .success(#"{"alarms": [{"memberID": "5", "alarm": "NOSPACE"}]}"#)
        }
        let isCompacted = try await compaction.reclaimSpace(on: EtcdClient(endpoints: [server.url]))
        #expect(isCompacted == (compaction == .unlessShared))
        let steps = ["/v3/kv/compaction", "/v3/maintenance/defragment", "/v3/maintenance/alarm"]
        #expect(Array(server.paths.suffix(3)) == (isCompacted ? steps : []))
    }
}
