import Foundation
import PeerRuntime
import PosixIO
import ShardStorage
import Testing

@testable import ingestd

final class DiskSetupTests {
    private let top = FileSystem.resolved(NSTemporaryDirectory()) + "/it's #" + UUID().uuidString
    private var data: String { top + "/data" }

    init() throws { try FileSystem.makeDirectory(top) }

    deinit {
        // A leftover in the temporary directory affects no other test.
        try? FileSystem.removeTree(top)
    }

    private func initialize(_ name: String = "data", disks: [String], _ flags: String...)
        async throws
    {
        let words = disks.flatMap { ["--disk", "\(top)/\($0)"] }
        try await InitCommand.parse(["--data", "\(top)/\(name)"] + words + flags).run()
    }

    private func add(_ disks: String...) async throws {
        try await DisksCommand.Add.parse(["--data", data] + disks.map { "\(top)/\($0)" }).run()
    }

    private func load() async throws -> DaemonConfiguration {
        try await SettingOptions.parse(["--data", data]).load()
    }

    private func label(_ disk: String) throws -> DiskLabel {
        try #require(try DiskLabel.load(from: "\(top)/\(disk)"))
    }

    private func write(_ text: String, to name: String) throws {
        try FileSystem.makeDirectory(FileSystem.directory(of: "\(top)/\(name)"))
        try FileSystem.saveFile("\(top)/\(name)", Array(text.utf8))
    }

    private func contents() throws -> [String: Data?] {
        let names = try FileManager.default.subpathsOfDirectory(atPath: top)
        return Dictionary(
            uniqueKeysWithValues: names.map {
                ($0, FileManager.default.contents(atPath: "\(top)/\($0)"))
            })
    }

    @Test func aCorruptOrDeletedLabelIsRestoredFromItsCopy() async throws {
        try await initialize(disks: ["a"])
        var original = try label("a")
        original.isAttached = true
        try original.save(to: top + "/a")
        try write("data", to: "a/shards/file")
        for name in [DiskLabel.fileName, DiskLabel.copyName, DiskLabel.fileName] {
            try write("junk", to: "a/" + name)
            #expect(try label("a") == original)
            try DiskLabel.repair(in: top + "/a")
        }
        let text = try String(contentsOfFile: top + "/a/" + DiskLabel.fileName, encoding: .utf8)
        try write(text.replacing("true", with: "false"), to: "a/" + DiskLabel.fileName)
        #expect(try label("a") == original)
        try FileSystem.removeFile(top + "/a/" + DiskLabel.fileName)
        try await add("a")
        #expect(try label("a").id == original.id)
    }

    @Test func initNeedsNoEditedFile() async throws {
        try await initialize(
            disks: ["a", "b/", "./c"], "--erasure", "2+1", "--host", "h", "--zone", "rack 1",
            "--name", "null")
        let loaded = try await load()
        #expect(loaded.disks.paths == ["a", "b", "c"].map { "\(top)/\($0)" })
        #expect(!loaded.storesShards)
        #expect(loaded.failureDomain == .disk)
        #expect(loaded.erasure?.description == "2+1")
        #expect([loaded.hostTag, loaded.zone, loaded.peerName] == ["h", "rack 1", "null"])
        #expect(try label("a").owner == PeerIdentity.load(from: data).peer)
        #expect(try label("a").id != label("b").id)
    }

    @Test func aCodeNeedsEnoughDisksOnAStandaloneDaemon() async throws {
        await #expect(throws: (any Error).self) {
            try await self.initialize(disks: ["a", "b"], "--erasure", "2+1")
        }
        #expect(try contents().isEmpty)
    }

    @Test func anInterruptedInitCanBeRepeated() async throws {
        try await initialize(disks: ["a"])
        try FileSystem.removeFile(data + "/" + PeerIdentity.fileName)
        try await initialize(disks: ["a"])
        #expect(try label("a").owner == PeerIdentity.load(from: data).peer)
    }

    @Test(arguments: [
        ("a", "already a disk"), ("a/inner", "overlaps"), ("data/inner", "overlaps"),
        ("link", "overlaps"), ("new", "overlaps"), ("foreign", "standalone daemon"),
        ("foreign/inner", "overlaps"), ("clustered", "another cluster"),
        ("other", "without shards"), ("plain", "not a member"), ("used", "has files in shards/"),
        ("file", "not a directory"), ("x,y", "comma"), ("clone", "copy or a second mount"),
        ("mistyped", "does not exist"),
    ])
    func aRefusedDiskChangesNothing(disk: String, reason: String) async throws {
        try await initialize(disks: ["a"])
        try await initialize("other", disks: ["foreign"])
        try await initialize("member", disks: ["clustered"], "--cluster")
        try await initialize("plain", disks: [])
        try write("", to: "used/shards/x.car")
        try write("", to: "file")
        try FileSystem.makeDirectory(top + "/new")
        try FileManager.default.createSymbolicLink(
            atPath: top + "/link", withDestinationPath: top + "/a")
        try FileManager.default.copyItem(atPath: top + "/a", toPath: top + "/clone")
        let before = try contents()
        let error = await #expect(throws: DiskError.self) { try await self.add("new", disk) }
        #expect(error?.description.contains(reason) == true)
        #expect(try contents().filter { !$0.key.hasSuffix("/lock") } == before)
    }

    @Test func aRunningDaemonSeesAnAddedDisk() async throws {
        try await initialize(disks: [])
        let running = try await load()
        #expect(running.failureDomain == nil)
        try FileSystem.makeDirectory(top + "/a")
        try await add("a")
        while try running.loadDiskPaths().isEmpty { try await Task.sleep(for: .milliseconds(50)) }
        #expect(running.disks.paths == [top + "/a"])
        #expect(running.failureDomain == .disk)
        #expect(try await load().storesShards)
    }

    @Test func aReplacementAtTheSamePathIsANewDisk() async throws {
        try await initialize(disks: ["a"])
        let previous = try label("a")
        try FileSystem.removeTree(top + "/a")
        await #expect(throws: (any Error).self) {
            try await CheckConfigCommand.parse(["--data", self.data]).run()
        }
        try FileSystem.makeDirectory(top + "/a")
        try await add("a")
        #expect(try label("a").id != previous.id)
        #expect(try await load().disks.paths == [top + "/a"])
    }

    @Test func aMovedDiskKeepsItsIDAndGetsAHigherEpoch() async throws {
        try await initialize("other", disks: ["a"], "--cluster")
        try await initialize(disks: [], "--cluster", "--secret-file", top + "/other/cluster.secret")
        var expected = try label("a")
        do {
            let lock = try DirectoryLock(top + "/a")
            defer { withExtendedLifetime(lock) {} }
            await #expect(throws: DiskError.self) { try await self.add("a") }
        }
        try await add("a")
        expected.owner = try PeerIdentity.load(from: data).peer
        expected.epoch += 1
        #expect(try label("a") == expected)
    }

    @Test func aMergedDaemonIsFenced() async throws {
        try await initialize("other", disks: [], "--cluster")
        try await initialize(disks: [], "--cluster", "--secret-file", top + "/other/cluster.secret")
        try await add("other")
        #expect(try label("other").id == PeerIdentity.load(from: top + "/other").peer)
        await #expect(throws: DirectoryIsDisk.self) {
            try await SettingOptions.parse(["--data", self.top + "/other"]).load()
        }
    }

    @Test(
        arguments: [
            ("", "storage:\n  disks: /a\n"),
            (
                "# mine\nstorage:\n    # disks: x\n    headroom: 0\n",
                "# mine\nstorage:\n    disks: /a\n    # disks: x\n    headroom: 0\n"
            ),
            (
                "storage:\r\n  disks: >\r\n    /b,\r\n    /c\r\nlog:\r\n",
                "storage:\n  disks: /a\nlog:\n"
            ),
            ("storage: {headroom: 0}\n", nil),
        ] as [(String, String?)])
    func anEditKeepsTheRestOfTheFile(old: String, new: String?) throws {
        let mark = ConfigurationText.mark + "\n"
        try write(mark + old, to: "file")
        let edit = Result {
            try ConfigurationEdit(["storage.disks": "/a"], in: top + "/file").save()
        }
        if new == nil { #expect(throws: ConfigurationError.self) { try edit.get() } }
        #expect(try String(contentsOfFile: top + "/file", encoding: .utf8) == mark + (new ?? old))
    }
}
