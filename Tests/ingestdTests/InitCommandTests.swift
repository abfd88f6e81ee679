import Foundation
import PeerRuntime
import Testing

@testable import IngestServer
@testable import ingestd

final class InitCommandTests {
    private let directory = NSTemporaryDirectory() + "it's #" + UUID().uuidString

    deinit {
        // A rejected command creates no directory.
        try? FileManager.default.removeItem(atPath: directory)
    }

    private func initialize(_ arguments: String...) async throws {
        try await InitCommand.parse(["--data", directory] + arguments).run()
    }

    @Test func tlsAndCopiesGiveAWorkingConfiguration() async throws {
        try await initialize("--cluster", "--copies", "2", "--tls", "ingest.example.org:8443")
        let loaded = try await SettingOptions.parse(["--data", directory]).load()
        #expect(loaded.copyCount == 2)
        #expect(loaded.host == "0.0.0.0")
        #expect(loaded.port == 8443)
        #expect(loaded.certificate != nil)
        let admin = try AccessTokens(path: directory + "/admin.token")
        let listed = try #require(loaded.tokens?.file.content.tokens)
        #expect(listed.map(\.digest) == admin.file.content.tokens.map(\.digest))
        #expect(listed.map(\.name) == ["admin"])
    }

    @Test(
        arguments: [
            ([], ProcessInfo.processInfo.hostName), (["--host", "one"], "one"),
            (["--host", ""], nil),
        ] as [([String], String?)])
    func theDaemonsOfOneMachineShareAHost(flags: [String], host: String?) async throws {
        try await InitCommand.parse(["--data", directory] + flags).run()
        #expect(try await SettingOptions.parse(["--data", directory]).load().hostTag == host)
    }

    @Test func aNewClusterWithoutDisksHasTheDomainDisk() async throws {
        try await initialize("--cluster")
        #expect(
            try await SettingOptions.parse(["--data", directory]).load().failureDomain == .disk)
    }

    @Test(arguments: [("disk", "disk"), ("host", nil), (nil, nil)] as [(String?, String?)])
    func joiningKeepsTheFailureDomain(reported: String?, written: String?) {
        var member = ClusterInfo(cluster: "0123456789abcdef", endpoints: [], isManaged: true)
        member.failureDomain = reported
        #expect(InitCommand.defaults(from: member)[Setting.failureDomain.name] == written)
    }

    @Test(
        arguments: [
            (1, [:], "1 replica (automatic); survives no failure"),
            (2, [:], "2 replicas (automatic); survives 1 disk"),
            (
                4, [:],
                "erasure 2+2 (automatic); survives 2 disks"
            ),
            (
                12, [:],
                "erasure 8+4 (automatic); survives 4 disks"
            ),
            (4, ["cluster.copies": "1"], "1 replica; survives no failure"),
            (
                4, ["cluster.erasure": "8+4"],
                "erasure 8+4; it needs 12 disks, so add more before the first upload"
            ),
        ] as [(Int, [String: String], String)])
    func theRedundancyIsDescribed(diskCount: Int, settings: [String: String], text: String) throws {
        let disks = Array(repeating: NSTemporaryDirectory(), count: diskCount)
        #expect(
            try InitCommand.describeRedundancy(SettingValues { settings[$0] }, on: disks)
                == "redundancy: " + text)
    }

    @Test(arguments: ["", "https://host", "0.0.0.0", "host:99999", "a b", "user@host"])
    func anInvalidHostCreatesNothing(host: String) async {
        await #expect(throws: (any Error).self) { try await self.initialize("--tls", host) }
        #expect(!FileManager.default.fileExists(atPath: directory))
    }

    @Test(arguments: ["ingestd.yaml", "api.key"])
    func existingFilesAreNotOverwritten(name: String) async throws {
        let path = directory + "/" + name
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        try "# mine".write(toFile: path, atomically: false, encoding: .utf8)
        await #expect(throws: (any Error).self) { try await self.initialize("--tls", "localhost") }
        #expect(try String(contentsOfFile: path, encoding: .utf8) == "# mine")
    }
}
