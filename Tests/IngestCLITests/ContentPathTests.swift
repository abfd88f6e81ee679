import Multiformats
import Testing

@testable import ingest_cli

struct ContentPathTests {
    private let root = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"

    private func parse(_ text: String) async throws -> ContentPath {
        try await ContentPath(RawArgument(argument: text)) { name in
            #expect(name == "photos")
            return try CID(root)
        }
    }

    @Test func aDatasetNameIsResolvedAndNamesTheDownload() async throws {
        let path = try await parse("photos")
        #expect(path.root.description == root && path.names.isEmpty)
        #expect(path.lastName == Array("photos".utf8))
    }

    @Test(arguments: ["", "/ipfs/", "ipfs/", "ipfs://"])
    func aCIDMayStandBehindAScheme(prefix: String) async throws {
        let path = try await parse("\(prefix)\(root)/a//b c/")
        #expect(path.root.description == root)
        #expect(path.names == [Array("a".utf8), Array("b c".utf8)])
        #expect(path.lastName == Array("b c".utf8))
    }

    @Test func aNameMayBeginWithACombiningMark() async throws {
        #expect(try await parse("\(root)/\u{301}a").names == [Array("\u{301}a".utf8)])
    }

    @Test func contentWithoutAPathIsCalledByItsCID() async throws {
        #expect(try await parse(root).lastName == Array(root.utf8))
    }

    @Test(arguments: ["", "/", "/ipfs/", "%/../x", "%/./x"])
    func whatNamesNothingIsRefused(text: String) async {
        let text = text.split(separator: "%", omittingEmptySubsequences: false)
            .joined(separator: root)
        await #expect(throws: CommandOutcome.self) { try await parse(text) }
    }

    @Test(arguments: [
        ("a", true), ("..a", true), ("", false), (".", false), ("..", false), ("a/b", false),
        ("/a", false), ("a\0", false),
    ])
    func aNameMustStayWhereItIsPut(name: String, isSafe: Bool) {
        #expect(PathSafety.isComponent(Array(name.utf8)) == isSafe)
    }
}
