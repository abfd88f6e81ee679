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
        let patterns = try IgnorePatterns(
            file: file("\u{FEFF}*.log\(end)private \(end)", encoding))
        #expect(patterns.warnings.isEmpty)
        let ignored = ["a", "x.log", "private"].filter {
            patterns.rules.ignores([Array($0.utf8)], isDirectory: false)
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
        let rules = try IgnorePatterns(file: file(text)).rules
        #expect(rules.ignores([Array("Icon\r".utf8)], isDirectory: false))
        #expect(!rules.ignores([Array("Icon".utf8)], isDirectory: true))
    }

    @Test func anIndentedPatternCausesAWarning() throws {
        let warnings = try IgnorePatterns(file: file("a\n \n  private\n")).warnings
        #expect(warnings.map { $0.contains("line 3") } == [true])
    }

    @Test(
        arguments: [
            ("Prüfung/", .isoLatin1), ("Ä#", .isoLatin1), ("Pr\u{FFFD}fung/", .utf8),
            ("[Üü]bung", .utf8),
        ] as [(String, String.Encoding)])
    func aPatternThatCannotMatchIsRefused(pattern: String, encoding: String.Encoding) throws {
        let rules = try file("# Büro\r\n*.tmp\r\n\(pattern)\r\n", encoding)
        let error = #expect(throws: CommandOutcome.self) { try IgnorePatterns(file: rules) }
        #expect(error?.message?.contains("/file, line 3") == true)
        let argument = RawArgument(bytes: Array(try #require(pattern.data(using: encoding))))
        #expect(throws: CommandOutcome.self) {
            try IgnorePatterns(file: nil, arguments: [argument])
        }
    }

    @Test func commentsMayHaveAnyEncoding() throws {
        #expect(try IgnorePatterns(file: file("# Büro\n*.tmp\n", .isoLatin1)).lines == ["*.tmp"])
        #expect(try file("# Büro\nsecret\n", .isoLatin1).token() == "secret")
        #expect(throws: CommandOutcome.self) { try file("sécret\n", .isoLatin1).token() }
    }

    @Test func accentsBesideBracketsAreAccepted() throws {
        #expect(try IgnorePatterns(file: file("\\[Entwürfe]\nBüro[0-9]é\n")).lines.count == 2)
    }
}
