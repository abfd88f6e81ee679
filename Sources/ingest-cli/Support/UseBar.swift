import IngestAPI
import ShardPlanner

/// Draws how full a disk or server is.
enum UseBar {
    private static let width = 10

    /// `████▌      45 %`.
    static func text(used: Int, of capacity: Int) -> String {
        let share = capacity > 0 ? min(1, Double(used) / Double(capacity)) : 1
        let halves = Int((share * Double(2 * width)).rounded())
        var bar = String(repeating: Symbols.full, count: halves / 2)
        if halves % 2 == 1 { bar.append(Symbols.half) }
        let percent = "\(Int(share * 100)) %"
        return bar + String(repeating: " ", count: width + 6 - bar.count - percent.count) + percent
    }

    /// Shows what a plan adds to each server.
    static func table(of servers: [ServerUse]) -> TextTable {
        let head = ["SERVER", "DISKS", "RAW SIZE", "ADDED", "USE AFTERWARDS"]
        var table = TextTable(head)
        table.rightAligned = [1, 2, 3]
        table.terminalLayout = TerminalLayout(columns: head, elastic: ["SERVER"])
        for server in servers {
            table.add([
                server.name, "\(server.disks)", ByteCountText.text(server.capacityBytes),
                ByteCountText.text(server.addedBytes),
                server.disks == 0
                    ? "down or draining"
                    : text(used: server.usedBytes + server.addedBytes, of: server.capacityBytes),
            ])
        }
        return table
    }
}
