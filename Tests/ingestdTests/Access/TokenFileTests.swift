import Foundation
import IngestAPI
import Logging
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

struct TokenFileTests {
    private static let (kept, leaked) = ("the-token-that-is-kept", "the-token-that-has-leaked")

    private final class File {
        let path = NSTemporaryDirectory() + "tokens-" + UUID().uuidString
        let tokens: AccessTokens

        init() throws {
            try "\(kept) admin\n\(leaked) read\n".write(
                toFile: path, atomically: true, encoding: .utf8)
            tokens = try AccessTokens(path: path)
        }

        deinit {
            // A leftover file does not affect other tests.
            try? FileManager.default.removeItem(atPath: path)
        }

        /// Which of the two tokens are valid.
        var valid: [String] {
            [kept, leaked].filter { text in
                tokens.file.content.tokens.contains { $0.digest == TokenRecord.digest(of: text) }
            }
        }

        func write(_ text: String) throws {
            try text.write(toFile: path, atomically: true, encoding: .utf8)
        }

        func reload(settle: () throws -> Void = {}) async throws {
            let log = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            try await tokens.file.reload(log) { try settle() }
        }
    }

    @Test func aLineThatIsAppendedToUTF16RevokesNoToken() async throws {
        let file = try File()
        let saved: [UInt8] = "\(Self.kept) admin\r\n".utf8.flatMap { [$0, 0] }
        let bytes: [UInt8] = [0xFF, 0xFE] + saved + Array("another-token-of-a-lab read\r\n".utf8)
        try Data(bytes).write(to: URL(filePath: file.path))
        try await file.reload()
        #expect(file.valid == [Self.kept])
    }

    @Test(arguments: [
        "\(kept) admin\nanother-token-of-the-lab read  # lab\n", "\(kept) admin # me\n",
        "\(kept)\n\0\n",
    ])
    func aDeletedLineRevokesItsTokenAlthoughTheFileIsMalformed(text: String) async throws {
        let file = try File()
        try file.write(text)
        try await file.reload()
        #expect(file.valid == [Self.kept] && file.tokens.file.failure?.contains("line") == true)
        try file.write("\(Self.kept) admin\n")
        try await file.reload()
        #expect(file.valid == [Self.kept] && file.tokens.file.failure == nil)
    }

    @Test(arguments: ["", "# \(leaked) read\n", nil])
    func aFileWithoutTokensRevokesAll(text: String?) async throws {
        let file = try File()
        if let text {
            try file.write(text)
        } else {
            try FileManager.default.removeItem(atPath: file.path)
        }
        try await file.reload()
        #expect(file.valid.isEmpty && file.tokens.file.failure != nil)
    }

    @Test func healthNamesTheMalformedLineWithoutItsToken() async throws {
        try await InProcessAPI.run { api in
            let configuration = api.daemon.configuration
            try "\(InProcessAPI.token("admin")) admin\n\(Self.leaked) read # lab\n"
                .write(
                    toFile: configuration.dataDirectory + "/tokens", atomically: true,
                    encoding: .utf8)
            try await configuration.tokens?.file.reload(api.daemon.log) {}
            #expect(try await api.send(.get, "/pins", as: "read").status == 401)
            let report = try await api.send(.get, "/health/report").json(HealthReport.self)
            let issue = try #require(report.issues.first { $0.code == "token_file_invalid" })
            #expect(issue.message.contains("line 2") && !issue.message.contains(Self.leaked))
        }
    }

    @Test(arguments: ["", " quota=1 GiB"])
    func aTokenWithoutScopesIsAnAdminOnlyIfItIsTheOnlyOne(options: String) async throws {
        try await InProcessAPI.run { api in
            let tokens = try #require(api.daemon.configuration.tokens)
            func write(_ lines: String...) async throws {
                try lines.joined(separator: "\n").write(
                    toFile: api.daemon.configuration.dataDirectory + "/tokens", atomically: true,
                    encoding: .utf8)
                try await tokens.file.reload(api.daemon.log) {}
            }
            let bare = InProcessAPI.token("bare")
            try await write("# one token", bare + options)
            #expect(try await api.send(.get, "/tokens", as: "bare").status == 200)
            #expect(try await api.health(as: "bare").issues.isEmpty)
            #expect(tokens.file.currentWarnings.isEmpty)

            try await write("# two tokens", "\(InProcessAPI.token("read")) read", bare + options)
            for route in api.responder.table.routes where !route.scopes.isEmpty {
                let path = route.pattern.label.replacing(/\{\w+\}/, with: "x")
                let reply = try await api.send(route.method, path, as: "bare")
                #expect(reply.status == 403, "\(route.method) \(path)")
            }
            #expect(try await api.send(.get, "/pins", as: "bare").text.contains("has no scopes"))
            let issue = try #require(try await api.health(as: "read").issues.first)
            #expect(issue.code == "token_file_invalid")
            #expect(tokens.file.currentWarnings.count == 1)
            for text in [issue.message] + tokens.file.currentWarnings {
                #expect(text.contains("line 3") && !text.contains(bare))
            }
        }
    }

    @Test func aLineCanNameItsOwnerAndDatasets() throws {
        let line = "\(Self.kept) read quota=1 KiB dataset=lab/* owner=lab dataset=notes"
        let token = try #require(
            try AccessTokens.parse(Array(line.utf8), path: "tokens").tokens.first)
        #expect(token.name == "lab" && token.quotaByteCount == 1024 && token.scopes == [.read])
        #expect(token.datasets.map(\.text) == ["lab/*", "notes"])
    }

    @Test(arguments: [
        "dataset=a", "admin dataset=a", "read dataset=", "owner=lab", "read owner=", ",",
        "read owner=a owner=b", "read owner=lab quota=1\n\(leaked) read owner=lab",
    ])
    func anUnsafeOwnerOrRestrictionIsRejected(options: String) {
        #expect(throws: ConfigurationError.self) {
            try AccessTokens.parse(Array("\(Self.kept) \(options)".utf8), path: "tokens")
        }
    }

    @Test func aHalfWrittenFileRevokesNothing() async throws {
        let file = try File()
        try file.write("\(Self.kept) admin\n")
        try await file.reload { try file.write("\(Self.kept) admin\n\(Self.leaked) ingest\n") }
        #expect(file.valid == [Self.kept, Self.leaked])
    }
}
