import Foundation
import Testing

@testable import IngestServer
@testable import ingestd

struct TypedFileTests {
    private static let token = "0123456789abcdef"

    private func load(
        _ text: String, as encoding: String.Encoding = .utf8
    ) async throws -> DaemonConfiguration {
        let path = NSTemporaryDirectory() + UUID().uuidString
        try text.write(toFile: path, atomically: false, encoding: encoding)
        defer { unlink(path) }
        let values = try SettingValues.load(
            flags: [:], file: path, fileIsRequired: true, environment: [:])
        return try DaemonConfiguration(dataDirectory: "/nowhere", values, machineName: "machine")
    }

    @Test(arguments: ["null", "~", "", "NULL"])
    func nullSelectsTheDefault(null: String) async throws {
        let loaded = try await load(
            "backup:\n  directory: \(null)\napi:\n  max-uploads: \(null)\nlog: \(null)\n")
        #expect(loaded.backups == nil)
        #expect((16...64).contains(loaded.maxUploads))
    }

    @Test func quotedNullIsText() async throws {
        #expect(try await load("peer:\n  name: 'null'\n").peerName == "null")
    }

    @Test func aWindowsFileWithTypedUnitsIsRead() async throws {
        let loaded = try await load(
            "storage:\r\n  capacity: 1.5 TB\r\n  scrub-period: 1d\r\napi:\r\n  idle-timeout: 90",
            as: .utf16)
        #expect(loaded.capacityByteCount == 1_500_000_000_000)
        #expect(loaded.scrubPeriod == .seconds(86_400))
        #expect(loaded.idleTimeout == .seconds(90))
    }

    @Test func errorsNameTheLineThatAnEditorShows() async {
        let setting = await #expect(throws: ConfigurationError.self) {
            try await load("\r\napi:\r\n\r\n  listn: x")
        }
        #expect(setting?.description.contains("line 4") == true)
        let token = #expect(throws: ConfigurationError.self) {
            try AccessTokens.parse(Array("# staff\n\n\(Self.token)\n\nshort".utf8), path: "tokens")
        }
        #expect(token?.description.contains("line 5") == true)
    }

    @Test(arguments: ["\u{FEFF}", "\n\u{FEFF}", "ï»¿", "\u{200B}"])
    func aCommentIsNeverAToken(prefix: String) throws {
        let text = prefix + "####################\r\n\(Self.token) read quota=1.5 kB\r\n"
        let tokens = try AccessTokens.parse(Array(text.utf8), path: "tokens").tokens
        #expect(tokens.map(\.quotaByteCount) == [1500])
    }

    @Test(arguments: ["api.keep-for", "api.upload-lease", "audit.retention", "s3.multipart-expiry"])
    func aSettingThatDecidesADeletionRefusesTheUnitM(name: String) throws {
        let setting = try #require(Setting.all.first { $0.name == name })
        #expect(setting.parseDuration("6m") == nil)
        #expect(setting.parseDuration("6min") == .seconds(360))
    }

    @Test(arguments: ["Büro", "'a # Büro'", "|\n    # Büro"])
    func aSettingThatIsNotUTF8IsRefused(value: String) async {
        let error = await #expect(throws: ConfigurationError.self) {
            try await load("# Büro\npeer:\n  name: \(value)\n", as: .isoLatin1)
        }
        #expect(error?.description.contains("line 3: peer.name is not valid UTF-8") == true)
    }

    @Test func commentsMayHaveAnyEncodingAndKeepItInAnEdit() throws {
        func latin1(_ text: String) -> [UInt8] { text.unicodeScalars.map { UInt8($0.value) } }
        let start = "# Müller\n# Möller\npeer:\n  name: a # Büro\n"
        var text = try ConfigurationText(decoding: latin1(start), path: "file")
        #expect(try text.values() == ["peer.name": "a"])
        text.set(.logLevel, to: "debug")
        #expect(text.bytes == latin1(start + "log:\n  level: debug\n"))
    }

    @Test func anOwnerThatIsNotUTF8IsRefused() throws {
        let text = "# Büro\n\(Self.token) read owner=Müller\n"
        let bytes = Array(try #require(text.data(using: .isoLatin1)))
        let error = #expect(throws: ConfigurationError.self) {
            try AccessTokens.parse(bytes, path: "tokens")
        }
        #expect(error?.description.contains("tokens: line 2 is not valid UTF-8") == true)
    }
}
