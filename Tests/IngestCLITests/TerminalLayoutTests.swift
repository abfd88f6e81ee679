import Testing

@testable import ingest_cli

struct TerminalLayoutTests {
    private var table: TextTable {
        var table = TextTable(["CID", "VERSION", "MESSAGE", "PEERS"])
        table.rightAligned = [1]
        table.add([
            String(repeating: "c", count: 59), "7", String(repeating: "m", count: 90),
            (1...12).map { "#\($0) server (disk\($0))" }.joined(separator: ", "),
        ])
        table.terminalLayout = TerminalLayout(
            columns: ["VERSION", "MESSAGE", "MISSING"], extras: ["CID"], elastic: ["MESSAGE"],
            detail: "PEERS")
        return table
    }

    @Test func aNarrowTerminalGetsTheMainColumnsAndEveryHolder() {
        let lines = table.lines(forTerminalWidth: 80)
        #expect(lines[0] == "VERSION  MESSAGE")
        #expect(lines[1] == "      7  " + String(repeating: "m", count: 70) + "…")
        #expect(lines.allSatisfy { $0.count <= 80 })
        #expect(lines.dropFirst(2).joined().count { $0 == "#" } == 12)
    }

    @Test func aWideTerminalGetsMoreColumnsAndAPipeAllOfThem() {
        let head = table.lines(forTerminalWidth: 200)[0].split(separator: " ")
        #expect(head == ["VERSION", "MESSAGE", "CID"])
        #expect(table.lines[0].split(separator: " ") == ["CID", "VERSION", "MESSAGE", "PEERS"])
        #expect(table.lines.count == 2)
    }
}
