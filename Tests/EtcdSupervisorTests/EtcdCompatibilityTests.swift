import EtcdClient
import Foundation
import Pinset
import Testing

@testable import EtcdSupervisor
@testable import LogTestSupport
@testable import PeerRuntime
@testable import ReplicatedLog

@Suite(.timeLimit(.minutes(10))) struct EtcdCompatibilityTests {
    private let anyKey = EtcdRange(.one([1]))

    @Test(arguments: [("3.4.23", false), ("3.5.1", true), ("3.6.0-rc.1", true), ("3.7.1", false)])
    func onlyTheSameOrNextSeriesJoins(own: String, joins: Bool) {
        #expect(EtcdVersion(own)?.canJoin(EtcdVersion(major: 3, minor: 5)) == joins)
    }

    @Test(arguments: [("3.4.0", "3.4"), ("not_decided", "3.5"), ("3.0.0", "3.5")])
    func theClusterVersionIsPreferredOnceDecided(reported: String, expected: String) async throws {
        let server = try await CannedServer { _ in
            .success(#"{"etcdserver": "3.5.16", "etcdcluster": "\#(reported)"}"#)
        }
        let version = try await EtcdClient(endpoints: [server.url]).clusterVersion()
        #expect(version.description == expected)
        #expect(server.paths == ["/version"])
    }

    @Test(arguments: [9, 14])
    func aLearnerAmongTheEndpointsIsSkipped(code: Int) async throws {
        let learner = try await CannedServer(
            #"{"code": \#(code), "message": "etcdserver: rpc not supported for learner"}"#)
        let voter = try await CannedServer { _ in .success(#"{"header": {"revision": "7"}}"#) }
        let result = try await EtcdClient(endpoints: [learner.url, voter.url]).range(anyKey)
        #expect(result.revision == 7)
        #expect(learner.paths == voter.paths)
    }

    @Test(arguments: [#"{"code": 3, "message": "bad s3cret"}"#, "<html>s3cret</html>"])
    func aFailedLoginNeverQuotesThePassword(response: String) async throws {
        let server = try await CannedServer { path in
            .refusal(path == "/v3/auth/authenticate" ? response : #"{"code": 16}"#)
        }
        let client = EtcdClient(
            endpoints: [server.url], login: EtcdLogin(user: "ingest", password: "s3cret"))
        let error = await #expect(throws: EtcdError.self) { try await client.range(anyKey) }
        let text = String(describing: error)
        #expect(text.contains("etcd user 'ingest'"))
        #expect(!text.contains("s3cret"))
        #expect(error?.mayBeDone == false)
        #expect(server.paths == ["/v3/kv/range", "/v3/auth/authenticate"])
    }

    @Test(arguments: [false, true])
    func aTrimCompactsOnlyIfEnabled(compacts: Bool) async throws {
        let server = try EtcdServer()
        let log = EtcdLog(
            client: server.client, limits: .patient, compaction: compacts ? .always : .never)
        defer { log.close() }
        _ = try await log.history()
        let command = try Sample.join(1)
        try await log.propose(
            Proposal(
                requestID: RequestID(proposerIndex: .beforeFirst, high: 0, low: 1),
                time: .wallClock(), command: command, commandBytes: command.encoded))
        let index = try await log.newestIndex()
        try await log.trim(through: index)
        do {
            try await server.client.compact(through: index.rawValue)
            #expect(!compacts)
        } catch EtcdError.refused {
            #expect(compacts)
        }
    }

    @Test func anUpgradeBlockedByStaleLearnersNamesTheRequiredRelease() {
        let output = #"{"level":"fatal","error":"membership: too many learner members in cluster"}"#
        #expect(EtcdCompatibility.advice(forOutput: output)?.contains("3.5.26") == true)
        #expect(EtcdCompatibility.advice(forOutput: "address already in use") == nil)
    }
}
