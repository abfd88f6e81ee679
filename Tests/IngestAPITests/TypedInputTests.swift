import Testing

@testable import IngestAPI

struct TypedInputTests {
    @Test(arguments: ["\n", "\r\n", "\r"], ["", "\u{FEFF}"])
    func everyEncodingGivesTheSameLines(ending: String, mark: String) throws {
        let text = mark + ["# é", "", " \tone\u{A0}", mark + "two 🙂"].joined(separator: ending)
        let pairs: [[UInt8]] = text.utf16.map { [UInt8($0 / 256), UInt8($0 % 256)] }
        let utf16: [[UInt8]] = [pairs.flatMap { $0 }, pairs.flatMap { $0.reversed() }]
        for bytes in utf16 where mark.isEmpty {
            #expect(throws: TextFileError.notText(line: 1)) { try TextFile.lines(bytes) }
        }
        for bytes in [Array(text.utf8)] + (mark.isEmpty ? [] : utf16) {
            let lines = try TextFile.lines(bytes)
            #expect(lines.map(\.text) == ["# é", "one", "two 🙂"])
            #expect(lines.map(\.number) == [1, 3, 4])
        }
    }

    @Test func latin1BytesArePreserved() throws {
        #expect(try TextFile.normalized([0x61, 0xE9, 0x0D]) == [0x61, 0xE9, 0x0A])
    }

    @Test func onlyACommentMayHaveInvalidUTF8() throws {
        let comment: [UInt8] = " # Büro\r\n".unicodeScalars.map { UInt8($0.value) }
        #expect(try TextFile.lines(comment + [0x61], comments: .hashLines).last?.text == "a")
        #expect(throws: TextFileError.invalidUTF8(line: 1)) { try TextFile.decode(comment) }
        #expect(throws: TextFileError.invalidUTF8(line: 2)) {
            try TextFile.lines(comment + [0x61, 0x23, 0xFC], comments: .hashLines)
        }
    }

    @Test(arguments: ["x\n", "secret/\n", "private/\n", "private/\r\n", "Prüfung/\n"])
    func aLineOfUTF8AfterUTF16IsRefused(appended: String) {
        let line: [UInt8] = "*.tmp\r\n".utf8.flatMap { [$0, 0] }
        let bytes: [UInt8] = [0xFF, 0xFE] + line + Array(appended.utf8)
        #expect(throws: TextFileError.invalidUTF16) { try TextFile.normalized(bytes) }
        guard appended.count > 2 else { return }
        #expect(throws: TextFileError.invalidUTF16) { try TextFile.normalized(bytes + line) }
    }

    @Test(arguments: ["数据", "线上/\n上", "ਪੰਜਾਬੀ/\n", "ગુજરાતી\n"])
    func otherScriptsInUTF16AreNotTakenForUTF8(text: String) throws {
        let units: [UInt8] = text.utf16.flatMap { [UInt8($0 % 256), UInt8($0 / 256)] }
        #expect(try TextFile.decode([0xFF, 0xFE] + units) == text)
    }

    @Test func binaryAndTruncatedFilesAreRejected() {
        #expect(throws: TextFileError.notText(line: 2)) { try TextFile.decode([97, 10, 98, 0]) }
        #expect(throws: TextFileError.invalidUTF16) { try TextFile.decode([0xFF, 0xFE, 97]) }
        #expect(throws: TextFileError.invalidUTF16) { try TextFile.decode([0xFF, 0xFE, 0, 0xD8]) }
    }

    @Test(
        arguments: [
            ("0", 0), ("12 bytes", 12), ("500G", 536_870_912_000), ("1.5 TB", 1_500_000_000_000),
            (" 2mib ", 2_097_152), (".5Ki", 512), ("1.1KiB", 1126), ("1kB", 1000),
            ("9223372036854775807", Int.max),
        ] as [(String, Int)])
    func sizesTakeUnitsAndFractions(text: String, byteCount: Int) {
        #expect(ByteSize.parse(text) == byteCount)
    }

    @Test(arguments: ["", "G", ".G", "-1", "1.000", "1,5G", "1.2.3G", "8EiB", "1e3", "1 0", "٣"])
    func ambiguousSizesAreRejected(text: String) {
        #expect(ByteSize.parse(text) == nil)
    }

    @Test(
        arguments: [("7d", 604_800), ("2w", 1_209_600), (" 1h 30m ", 5400), ("1.5 d", 129_600)]
            as [(String, Int)])
    func durationsTakeDaysWeeksAndSpaces(text: String, seconds: Int) {
        #expect(GoDuration.parse(text) == .seconds(seconds))
    }
}
