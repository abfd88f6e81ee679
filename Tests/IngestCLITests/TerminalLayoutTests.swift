import IngestAPI
import Testing

@testable import ingest_cli

struct TerminalLayoutTests {
    private var table: TextTable {
        var table = TextTable(["CID", "VERSION", "MESSAGE", "PEERS"])
        table.rightAligned = [1]
        table.add([
            String(repeating: "c", count: 59), "7", String(repeating: "m", count: 75),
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

    @Test func aValueThatIsCutOrHasNoColumnFollowsBelowItsRow() {
        let name = String(repeating: "n", count: 66)
        var table = TextTable(["NAME", "BYTES", "LABEL", "OWNER"])
        table.add([name + "1", "22825144", "the laptop", "lab"])
        table.add(["short", "7", "-", "lab"])
        table.terminalLayout = TerminalLayout(
            columns: ["NAME", "BYTES"], extras: ["LABEL", "OWNER"], elastic: ["NAME"],
            kept: ["LABEL"], titles: ["BYTES": "CONTENT SIZE"], byteCounts: ["BYTES"])
        let lines = table.lines(forTerminalWidth: 80)
        #expect(lines.count == 5 && lines.allSatisfy { $0.count <= 80 })
        #expect(lines[0].hasSuffix("CONTENT SIZE") && lines[1].hasSuffix("n…  21.7 MiB"))
        #expect(lines[2...3] == ["    name: \(name)1;", "    label: the laptop"])
        #expect(table.lines[0].contains("BYTES") && table.lines[1].contains("22825144"))
    }

    @Test func connectionsBecomeAListIfTheirMatrixIsTooWide() {
        let ids = (1...12).map { "server\($0)" }
        let servers = ids.map { id in
            let links = ids.filter { $0 != id }.map { target in
                let works = id != "server2" || target != "server7"
                let link = ConnectionsDocument.Link(
                    state: works ? "ok" : "refused", microseconds: works ? 450 : nil, cause: nil)
                return (target, link)
            }
            return ConnectionsDocument.Server(
                id: id, name: id, address: "", links: Dictionary(uniqueKeysWithValues: links))
        }
        let view = ConnectionView(ConnectionsDocument(observer: "", servers: servers, findings: []))
        #expect(view.lines(width: 80)[2] == "server2   10 of 11   0.4 ms  server7")
        #expect(view.lines(width: 200) == view.lines(width: nil))
        #expect(view.lines(width: nil)[2].contains("0.4 ms   refused  0.4 ms"))
    }

    @Test func aWideTerminalGetsMoreColumnsAndAPipeAllOfThem() {
        let head = table.lines(forTerminalWidth: 200)[0].split(separator: " ")
        #expect(head == ["VERSION", "MESSAGE", "CID"])
        #expect(table.lines[0].split(separator: " ") == ["CID", "VERSION", "MESSAGE", "PEERS"])
        #expect(table.lines.count == 2)
    }
}
