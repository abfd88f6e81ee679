import Foundation
import Testing

@testable import FileImport
@testable import ingest_cli

struct TypedFileTests {
    private func file(_ text: String, _ encoding: String.Encoding = .utf8) throws -> TypedFile {
        let place = try TemporaryDirectory()
        defer { withExtendedLifetime(place) {} }
        let data = try #require(text.data(using: encoding))
        try data.write(to: URL(filePath: place.path + "/file"))
        return try TypedFile(RawArgument(argument: place.path + "/file"))
    }

    @Test(
        arguments: [String.Encoding.utf8, .utf16LittleEndian, .utf16BigEndian],
        ["\n", "\r\n", "\r"])
    func encodingsAndLineEndingsAreEquivalent(encoding: String.Encoding, end: String) throws {
        #expect(try file("\u{FEFF}# lab\(end)\(end) secret\t\(end)", encoding).token() == "secret")
        var rules = IgnoreRules()
        let warnings = try rules.add(file: file("\u{FEFF}*.log\(end)private \(end)", encoding))
        #expect(warnings.isEmpty)
        let ignored = ["a", "x.log", "private"].filter {
            rules.ignores([Array($0.utf8)], isDirectory: false)
        }
        #expect(ignored == ["x.log", "private"])
    }

    @Test(arguments: ["\n\nsecret read", "secret\n\nsecret2", "\n\nsecret\0"])
    func tokenErrorsNameTheLineButNotTheToken(text: String) throws {
        let error = #expect(throws: CommandOutcome.self) { try file(text).token() }
        let message = try #require(error?.message)
        #expect(message.contains("line 3") && !message.contains("secret"))
    }

    @Test(arguments: ["Icon\r\r\n", "Icon[\r]\n"])
    func theMacOSIconPatternKeepsItsCarriageReturn(text: String) throws {
        var rules = IgnoreRules()
        _ = try rules.add(file: file(text))
        #expect(rules.ignores([Array("Icon\r".utf8)], isDirectory: false))
        #expect(!rules.ignores([Array("Icon".utf8)], isDirectory: true))
    }

    @Test func anIndentedPatternCausesAWarning() throws {
        var rules = IgnoreRules()
        let warnings = try rules.add(file: file("a\n \n  private\n"))
        #expect(warnings.map { $0.contains("line 3") } == [true])
    }
}
