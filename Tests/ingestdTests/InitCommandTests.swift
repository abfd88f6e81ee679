import Foundation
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
        #expect(loaded.tokens?.file.content.map(\.digest) == admin.file.content.map(\.digest))
        #expect(loaded.tokens?.file.content.map(\.name) == ["admin"])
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
