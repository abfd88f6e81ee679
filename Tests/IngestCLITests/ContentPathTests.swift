import IngestAPI
import IngestClient
import Multiformats
import Testing

@testable import ingest_cli

struct ContentPathTests {
    private let root = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"

    /// Resolves with a service that knows one reference.
    private func parse(_ argument: RawArgument, known: String) async throws -> ContentPath {
        try await ContentPath(argument) { text in
            guard text == known || text.hasPrefix(known + "/") else {
                throw ClientError.refused(ErrorDocument(.pinNotFound, "no such dataset"))
            }
            var found = ResolutionDocument(root: root)
            found.path = String(text.dropFirst(known.count + 1))
            return found
        }
    }

    private func parse(_ text: String, known: String = "photos") async throws -> ContentPath {
        try await parse(RawArgument(argument: text), known: known)
    }

    @Test(arguments: ["lab/raw@7", "photos/@latest", "./photos@latest", "ipfs/x@latest", ".."])
    func theServiceDecidesWhereTheNameEnds(reference: String) async throws {
        #expect(try await parse("\(reference)/a", known: reference).names == [Array("a".utf8)])
    }

    @Test func aVersionMayStandBehindAScheme() async throws {
        #expect(try await parse("/ipfs/photos@7", known: "photos@7").names.isEmpty)
    }

    @Test func aDownloadIsNeverNamedLikeAParentDirectory() async throws {
        #expect(try await parse("..", known: "..").lastName == Array(root.utf8))
    }

    @Test(arguments: [[0xE9], [UInt8](repeating: 0x61, count: 4096)])
    func componentsThatNoRequestCanCarryStayInThePath(name: [UInt8]) async throws {
        let argument = RawArgument(bytes: Array("photos/a/".utf8) + name + Array("/b".utf8))
        let path = try await parse(argument, known: "photos")
        #expect(path.names == [Array("a".utf8), name, Array("b".utf8)])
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

    @Test(arguments: ["", "/", "/ipfs/", "%/../x", "%/./x", "photos/../x", "unknown"])
    func whatNamesNothingIsRefused(text: String) async {
        let text = text.split(separator: "%", omittingEmptySubsequences: false)
            .joined(separator: root)
        await #expect(throws: DownloadError.self) { try await parse(text) }
    }

    @Test(arguments: [
        ("a", true), ("..a", true), ("", false), (".", false), ("..", false), ("a/b", false),
        ("/a", false), ("a\0", false),
    ])
    func aNameMustStayWhereItIsPut(name: String, isSafe: Bool) {
        #expect(PathSafety.isComponent(Array(name.utf8)) == isSafe)
    }
}
