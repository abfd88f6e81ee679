import AsyncHTTPClient
import AsyncSupport
import EtcdClient
import Foundation
import Testing

@testable import EtcdSupervisor
@testable import LogTestSupport
@testable import PeerRuntime
@testable import PeerTransport
@testable import ReplicatedLog

@Suite(.timeLimit(.minutes(10))) struct EtcdInteroperationTests {
    @Test func aMemberIsAcceptedFromAnAddressThatItsCertificateLacks() async throws {
        let directory = NSTemporaryDirectory() + "member-" + UUID().uuidString
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        // A leftover directory does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let secret = ClusterSecret.random()
        func credentials(_ address: String, secret: ClusterSecret) throws -> PeerCredentials {
            try PeerCredentials(
                secret: secret, identity: PeerIdentity(), addresses: [address])
        }
        let own = try credentials("127.0.0.1", secret: secret)
        let settings = try EtcdSettings(
            dataDirectory: directory, peer: own.peer, token: "test", clientAddress: "127.0.0.1:0",
            memberAddress: "127.0.0.1:0", advertisedHost: "127.0.0.1", quotaByteCount: 16 << 20,
            credentials: own
        ).hidden()
        func connects(as credentials: PeerCredentials) async -> Bool {
            var tls = own.clientConfiguration
            tls.certificateChain = credentials.clientConfiguration.certificateChain
            tls.privateKey = credentials.clientConfiguration.privateKey
            let client = EtcdClient(
                endpoints: [settings.memberURL], settings: .init(tlsConfiguration: tls))
            return (try? await client.clusterVersion()) != nil
        }
        let child = try await settings.start(.new, by: ProcessNonce())
        defer { child.send(signal: SIGKILL) }
        var backoff = Backoff()
        while await !connects(as: own) {
            try #require(!child.hasEnded, "\(settings.lastWords)")
            try await Task.sleep(for: backoff.next())
        }
        #expect(await connects(as: try credentials("127.0.0.2", secret: secret)))
        #expect(await !connects(as: try credentials("127.0.0.1", secret: .random())))
    }

    @Test(arguments: [(4, true), (5, true), (6, false), (7, false)])
    func theAddressFlagIsStableFromEtcd36(minor: Int, isExperimental: Bool) {
        let flag = EtcdSettings.addressCheckFlag(for: EtcdVersion(major: 3, minor: minor))
        #expect(flag.hasPrefix(isExperimental ? "--experimental-peer-" : "--peer-"))
    }

    /// etcd reports a missing permission with code 7, and an earlier compaction with code 11.
    @Test(arguments: [(7, true, true), (7, false, false), (11, true, false)])
    func aRefusedCompactionIsReported(code: Int, compacts: Bool, isReported: Bool) async throws {
        let server = try await CannedServer { path in
            path == "/v3/kv/compaction"
                ? .refusal(#"{"code": \#(code), "message": "the reason"}"#)
                : .success(#"{"header": {}}"#)
        }
        let status = try await EtcdStorageStatus(
            probing: EtcdClient(endpoints: [server.url]), isManaged: false,
            compaction: compacts ? .unlessShared : .never)
        #expect(status.compactionRefusal == (isReported ? "cannot compact: the reason" : nil))
        #expect(server.paths.contains("/v3/kv/compaction") == compacts)
    }

    @Test(arguments: [("own", "5", false), ("own", "0", true), ("other", "0", false)])
    func aVoterIsMissingUntilItHasALeader(name: String, leader: String, isMissing: Bool)
        async throws
    {
        let voter = try await CannedServer { _ in
            .success(#"{"header": {"member_id": "5"}, "leader": "\#(leader)"}"#)
        }
        let member = #"{"ID": "5", "name": "\#(name)", "clientURLs": ["\#(voter.url)"]}"#
        let other = try await CannedServer { _ in .success(#"{"members": [\#(member)]}"#) }
        let client = EtcdClient(endpoints: [other.url])
        #expect(await ManagedEtcd.isVoterMissing("own", through: client) == isMissing)
        #expect(voter.paths.isEmpty == (name != "own"))
        #expect(other.paths == ["/v3/cluster/member/list"])
    }
}
