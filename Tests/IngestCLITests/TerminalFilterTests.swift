import Testing

@testable import ingest_cli

struct TerminalFilterTests {
    @Test func anySplitGivesTheSameEscapedText() {
        let bytes: [UInt8] = Array("é\u{1b}\u{9b}😀\u{202e}\n".utf8) + [0x9B, 0xC2]
        for cut in 0...bytes.count {
            var filter = TerminalFilter()
            var shown = filter.escape(Array(bytes[..<cut]))
            shown += filter.escape(Array(bytes[cut...]))
            shown += filter.remainder
            #expect(String(decoding: shown, as: UTF8.self) == "é\\u001b\\u009b😀\\u202e\n\\x9b\\xc2")
        }
    }

    @Test func tablesAlignEscapedCells() {
        var table = TextTable(["A", "B"])
        table.add(["\n", "x"])
        #expect(table.lines == ["A       B", "\\u000a  x"])
    }
}
