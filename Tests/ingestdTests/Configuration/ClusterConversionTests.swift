import EtcdSupervisor
import Foundation
import PeerRuntime
import PeerTransport
import PosixIO
import Recovery
import ReplicatedLog
import ShardStorage
import Testing

@testable import ingestd

/// `init --cluster` on the data directory of a standalone daemon.
final class ClusterConversionTests {
    private let top = FileSystem.resolved(NSTemporaryDirectory()) + "/grow-" + UUID().uuidString
    private var data: String { top + "/data" }
    private var diskFlags: [String] { ["--disk", top + "/a", "--disk", top + "/b"] }

    deinit {
        // A leftover in the temporary directory affects no other test.
        try? FileSystem.removeTree(top)
    }

    private func initialize(_ flags: [String]) async throws {
        try await InitCommand.parse(["--data", data] + flags).run()
    }

    private func load() async throws -> DaemonConfiguration {
        try await SettingOptions.parse(["--data", data]).load()
    }

    /// Without the files that a check of the directory creates.
    private func contents() throws -> [String: Data] {
        try FileManager.default.subpathsOfDirectory(atPath: top)
            .filter { !$0.hasSuffix("/lock") && !$0.contains(StateFiles.name) }
            .reduce(into: [:]) { $0[$1] = FileManager.default.contents(atPath: "\(top)/\($1)") }
    }

    private func expectRefusal(_ flags: [String] = [], because reason: String) async throws {
        let before = try contents()
        let error = await #expect(throws: (any Error).self) {
            try await self.initialize(["--cluster"] + flags)
        }
        #expect("\(try #require(error))".contains(reason))
        #expect(try contents() == before)
    }

    @Test func theIdentityTheKeysAndTheSettingsStay() async throws {
        let flags = diskFlags + ["--tls", "localhost", "--copies", "2", "--host", "one"]
        try await initialize(flags)
        let (before, identity) = (try contents(), try PeerIdentity.load(from: data))
        try await initialize(["--cluster"] + flags)

        let after = try contents()
        for name in ["identity.json", "api-ca.crt", "api.crt", "api.tokens"] {
            #expect(after["data/" + name] == before["data/" + name])
        }
        #expect(after["data/api-ca.secret"] == nil)
        let loaded = try await load()
        let keyring = try #require(loaded.cluster?.secret)
        #expect(loaded.copyCount == 2 && loaded.hostTag == "one" && loaded.failureDomain == .disk)
        #expect(keyring.s3Keys == [ClusterSecret(bytes: identity.seed)?.s3Key])
        let issued = try #require(
            try IssuedCertificate(in: data, configuredPath: data + "/api.crt"))
        #expect(try APIAuthority(keyring.current).hasSigned(issued.certificate))
        for path in loaded.disks.paths {
            try DiskOwner(loaded, peer: identity.peer).checkDisk(at: path)
        }
        try await initialize(["--cluster"] + flags)
        #expect(
            try contents().filter { !$0.key.hasSuffix(".json") }
                == after.filter { !$0.key.hasSuffix(".json") })
    }

    @Test func flagsAddTLSAndReplaceTheRedundancy() async throws {
        try await initialize(diskFlags + ["--disk", top + "/c", "--erasure", "2+1"])
        try await initialize(["--cluster", "--tls", "one.example.org", "--copies", "3"])
        let loaded = try await load()
        #expect(loaded.certificate != nil && loaded.tokens != nil && loaded.host == "0.0.0.0")
        #expect(loaded.copyCount == 3 && loaded.erasure == nil)
    }

    @Test func anUnfinishedConversionKeepsEveryOtherCommandOut() async throws {
        try await initialize([])
        var file = ClusterFile()
        file.conversion = .started
        try file.save(to: data)
        let error = await #expect(throws: ClusterFileError.self) { try await self.load() }
        #expect(error?.description.contains("repeat `ingestd init --cluster`") == true)
        try await initialize(["--cluster"])
        #expect(try await load().cluster != nil)
    }

    @Test func aRunningDaemonIsRefused() async throws {
        try await initialize([])
        let lock = try DirectoryLock(data)
        try await expectRefusal(because: "stop the daemon")
        withExtendedLifetime(lock) {}
    }

    @Test func aMemberOfAClusterIsRefused() async throws {
        try await initialize(["--cluster"])
        try await expectRefusal(because: "already a data directory of a cluster")
    }

    /// The settings of an external etcd may be flags of the daemon.
    @Test func theStateOfAClusterIsRefused() async throws {
        try await initialize([])
        let store = try StateStore(path: StateFiles(in: data).path)
        try store.setHistory(LogHistory(name: "etcd"))
        try store.close()
        try await expectRefusal(because: "already a data directory of a cluster")
    }

    @Test func flagsThatWouldReplaceKeysOrAddDisksAreRefused() async throws {
        try await initialize(["--tls", "localhost"])
        try await expectRefusal(
            ["--secret-file", data + "/api-ca.secret"], because: "omit --secret-file")
        try await expectRefusal(["--tls", "one.example.org"], because: "ingestd tls renew")
        try await expectRefusal(diskFlags, because: "ingestd disks add")
    }

    @Test func adoptedDisksAreRecoveredFirst() async throws {
        try await initialize(diskFlags)
        try FileSystem.removeTree(data)
        try await initialize(["--adopt"] + diskFlags)
        try await expectRefusal(because: "ingestd recover")
    }

    @Test func aMissingDiskMustBeUnlistedAndCanReturn() async throws {
        try await initialize(diskFlags)
        let id = try DiskLabel.load(from: top + "/b")?.id
        try FileSystem.rename(top + "/b", to: top + "/unmounted")
        try await expectRefusal(because: "delete it from storage.disks")

        try ConfigurationEdit([Setting.disks.name: top + "/a"], in: data + "/ingestd.yaml").save()
        try await initialize(["--cluster"])
        try FileSystem.rename(top + "/unmounted", to: top + "/b")
        try await DisksCommand.Add.parse(["--data", data, top + "/b"]).run()
        let owner = DiskOwner(try await load(), peer: try PeerIdentity.load(from: data).peer)
        #expect(try owner.checkDisk(at: top + "/b").id == id)
    }
}
