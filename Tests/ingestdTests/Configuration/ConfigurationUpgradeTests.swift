import ClusterCore
import Foundation
import Logging
import PeerRuntime
import PosixIO
import Testing

@testable import ingestd

/// How files, disks and peers of earlier releases get the current defaults.
final class ConfigurationUpgradeTests {
    private static let old =
        "cluster:\n  copies: 1\n  refuse-weaker-placement: false\n  compress: true\n"
    private let directory = FileSystem.resolved(NSTemporaryDirectory()) + "/" + UUID().uuidString
    private var path: String { directory + "/ingestd.yaml" }
    private var backup: String { path + ".before-0.10" }

    init() throws {
        try FileSystem.makeDirectory(directory)
        try FileSystem.saveFile(path, Array(Self.old.utf8))
    }

    deinit {
        // A leftover in the temporary directory affects no other test.
        try? FileSystem.removeTree(directory)
    }

    private func values(file: String? = nil, environment: [String: String] = [:]) throws
        -> SettingValues
    {
        try SettingValues.load(
            flags: [:], file: file ?? path, fileIsRequired: true, environment: environment)
    }

    private func upgrade(file: String? = nil) throws {
        try values(file: file).upgrade?.run(
            log: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    }

    private func names() throws -> [String] {
        try FileSystem.loadNames(ifPresent: directory).sorted()
    }

    private func hasOldText(_ file: String) throws -> Bool {
        try FileSystem.loadFile(file) == Array(Self.old.utf8)
    }

    private func expectCurrentDefaults(sourceLocation: SourceLocation = #_sourceLocation) throws {
        let texts = [Setting.copies, .refuseWeakerPlacement, .compress].map(try values().text)
        #expect(texts == ["auto", "true", "true"], sourceLocation: sourceLocation)
    }

    @Test func readingAnOldFileAppliesTheDefaultsAndWritesNothing() throws {
        try expectCurrentDefaults()
        #expect(try names() == ["ingestd.yaml"])
        #expect(try hasOldText(path))
        let warnings = try values().upgrade?.warnings
        #expect(warnings?.map { $0.contains(ConfigurationText.mark) } == [true, true])
    }

    @Test func aVariableKeepsThePreviousDefault() throws {
        let values = try values(environment: ["INGESTD_CLUSTER_COPIES": "1"])
        #expect(try values.copyCount() == 1)
        #expect(values.upgrade?.outdated.map(\.name) == ["cluster.refuse-weaker-placement"])
    }

    @Test(arguments: [String.Encoding.utf8, .utf16LittleEndian])
    func theBackupHasTheExactBytes(encoding: String.Encoding) throws {
        let windows = "\u{FEFF}" + Self.old.replacing("\n", with: "\r\n")
        let bytes = Array(try #require(windows.data(using: encoding)))
        try FileSystem.saveFile(path, bytes)
        try upgrade()
        try expectCurrentDefaults()
        #expect(try values().upgrade == nil)
        #expect(try FileSystem.loadFile(backup) == bytes)
        #expect(try names() == ["ingestd.yaml", "ingestd.yaml.before-0.10"])
    }

    @Test func aValueThatIsRestoredAfterTheUpgradeStays() throws {
        try upgrade()
        let text = try String(contentsOfFile: path, encoding: .utf8)
        try FileSystem.saveFile(path, Array(text.replacing("#copies", with: "copies").utf8))
        try upgrade()
        #expect(try values().copyCount() == 1)
    }

    @Test func aLinkTheOwnerAndTheModeStay() throws {
        let link = directory + "/link"
        try #require(symlink("ingestd.yaml", link) == 0 && chmod(path, 0o660) == 0)
        if geteuid() == 0 { try #require(chown(path, 0, 4321) == 0) }
        let owner = try FileOwner(of: path)
        try upgrade(file: link)
        #expect(try FileSystem.loadStatus(link, followingLinks: false)?.kind == .symbolicLink)
        #expect(try values().upgrade == nil)
        for file in [path, backup] {
            #expect(try FileOwner(of: file) == owner)
            #expect(try FileSystem.loadStatus(file)?.permissions == 0o660)
        }
    }

    @Test func aWriteProtectedFileStays() throws {
        try #require(chmod(path, 0o444) == 0)
        try upgrade()
        try expectCurrentDefaults()
        #expect(try names() == ["ingestd.yaml"])
        #expect(try hasOldText(path))
    }

    @Test func theFileStaysIfItsBackupFails() throws {
        try FileSystem.makeDirectory(backup + ".edited/obstacle")
        try upgrade()
        #expect(try hasOldText(path))
    }

    @Test func anOldFileThatReturnsOverwritesNoBackup() throws {
        for text in [Self.old, Self.old, "# other\n"] {
            try FileSystem.saveFile(path, Array(text.utf8))
            try upgrade()
        }
        #expect(try names().count == 3)
        #expect(try hasOldText(backup))
        #expect(try FileSystem.loadFile(backup + ".2") == Array("# other\n".utf8))
    }

    @Test func anEditOfAnOldFileCanChooseAPreviousDefault() throws {
        try ConfigurationEdit(["cluster.copies": "1"], in: path).save()
        #expect(
            try SettingValues.readFile(path) == ["cluster.copies": "1", "cluster.compress": "true"])
        #expect(try hasOldText(backup))
    }

    @Test func anEditDoesNotUndoAConcurrentOne() throws {
        let late = try ConfigurationEdit([:], in: path)
        try ConfigurationEdit(["storage.disks": "/a"], in: path).save()
        #expect(throws: ConfigurationError.self) { try late.save() }
        #expect(try values().text(.disks) == "/a")
    }

    @Test(
        arguments: [
            (["cluster.copies": "2"], ["cluster.erasure": "4+2"], ["cluster.erasure": "4+2"]),
            (["cluster.erasure": "4+2"], ["cluster.copies": "1"], ["cluster.copies": "1"]),
            (["cluster.copies": "1"], [:], [:]),
            (["cluster.copies": "2"], [:], ["cluster.copies": "2"]),
        ] as [([String: String], [String: String], [String: String])])
    func aRestoreWritesNoDefault(
        backup: [String: String], disks: [String: String], expected: [String: String]
    ) throws {
        try FileSystem.saveFile(path, Array(Setting.commentedFile(with: backup).utf8))
        try ServerSettings(inherited: disks, changed: []).restoreRedundancy(in: values())
        #expect(try SettingValues.readFile(path) == expected)
    }

    @Test(
        arguments: [(1, nil, nil), (1, true, "1"), (2, nil, "2"), (nil, false, nil)]
            as [(Int?, Bool?, String?)])
    func aNewPeerInheritsOnlyChosenReplicas(copies: Int?, areChosen: Bool?, expected: String?) {
        var info = ClusterInfo(cluster: "ours", endpoints: [], isManaged: true)
        info.copies = copies
        info.areCopiesChosen = areChosen
        #expect(info.inheritedSettings["cluster.copies"] == expected)
    }
}
