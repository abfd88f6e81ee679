import Foundation
import Testing

@testable import FileImport
@testable import ingest_cli

struct PathListTests {
    private func parse(_ bytes: [UInt8]) throws -> PathList {
        let place = try TemporaryDirectory()
        try Data(bytes).write(to: URL(filePath: place.path + "/list"))
        return try withExtendedLifetime(place) {
            try PathList(TypedFile(RawPath(argument: place.path + "/list")))
        }
    }

    private func meant(_ bytes: [UInt8]) throws -> [String] {
        try parse(bytes).lines.filter { !$0.mayBeComment }.map {
            RawPath(names: $0.spellings.last ?? []).description
        }
    }

    @Test(arguments: [
        "raw/a [1].tif\nb,é\n", "\u{FEFF}raw/a [1].tif\r\n\r\nb,é", "./raw//a [1].tif\r/b,é/\r",
        "# wanted\n  raw/a [1].tif \t\nb,é\u{A0}\n", ".\\raw\\a [1].tif\nb,é\n",
        "\"raw/a [1].tif\",,\n;;\n\"b,é\";\n", "./raw/a [1].tif\0./b,é\0",
    ])
    func aListIsReadAsPeopleSaveIt(text: String) throws {
        #expect(try meant(Array(text.utf8)) == ["raw/a [1].tif", "b,é"])
    }

    @Test(arguments: ["\u{FEFF}", ""])
    func utf16IsNotTakenForNULSeparators(mark: String) throws {
        let bytes = "\(mark)a\r\nb\r\n".utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        if mark.isEmpty {
            #expect(throws: CommandOutcome.self) { try meant(bytes) }
        } else {
            #expect(try meant(bytes) == ["a", "b"])
        }
    }

    @Test func namesOfOneCharacterAreNotTakenForUTF16() throws {
        #expect(try meant(Array("0\01\02\0".utf8)) == ["0", "1", "2"])
    }

    @Test(arguments: ["\r\n", ""])
    func mixedEncodingsAreRefused(ending: String) {
        let bytes = Array("a.txt\r\n".utf8) + "raw/b.txt\(ending)".utf8.flatMap { [$0, 0] }
        #expect(throws: (any Error).self) { try parse(bytes) }
    }

    @Test(arguments: ["\\", "/,", "\"/\""])
    func aStraySeparatorDoesNotSelectEverything(line: String) throws {
        #expect(try !parse(Array(line.utf8)).lines[0].spellings.contains([]))
    }

    @Test func aLineAlsoMeansExactlyWhatItSays() throws {
        let line = try #require(try parse(Array(" a\\b,\n".utf8)).lines.first)
        #expect(line.spellings.first == [Array(" a\\b,".utf8)])
    }

    @Test(arguments: ["", "\n \n", "a\n../b\n"])
    func anEmptyListAndAParentDirectoryAreRefused(text: String) {
        #expect(throws: CommandOutcome.self) { try parse(Array(text.utf8)) }
    }
}
