/// Selects the columns of a table that fit a terminal. A pipe gets all of them, in the released order.
struct TerminalLayout {
    /// Shown in this order, if the table has them.
    var columns: [String]
    /// Follow while there is space.
    var extras: [String] = []
    /// Free text, which is cut to make room for `columns`.
    var elastic: [String] = []
    /// Is printed below its row, on as many lines as it needs.
    var detail: String?

    static let shards = TerminalLayout(
        columns: ["SHARD", "CID", "BYTES"], extras: ["BLOCKS", "FILE BYTES"], detail: "PEERS")

    private static let gap = 2
    private static let leastElasticWidth = 8

    /// The names and widths of the columns to show.
    ///
    /// - Parameter needed: The width of each column of the table.
    func fit(_ needed: [String: Int], in width: Int) -> [(name: String, width: Int)] {
        var (chosen, free) = ([(name: String, width: Int)](), width + Self.gap)
        func take(_ name: String, atMost limit: Int) {
            guard let wanted = needed[name].map({ min($0, limit) }), wanted + Self.gap <= free
            else { return }
            chosen.append((name, wanted))
            free -= wanted + Self.gap
        }
        for name in columns {
            take(name, atMost: elastic.contains(name) ? Self.leastElasticWidth : .max)
        }
        for name in elastic {
            guard let index = chosen.firstIndex(where: { $0.name == name }) else { continue }
            let added = min(free, (needed[name] ?? 0) - chosen[index].width)
            chosen[index].width += added
            free -= added
        }
        for name in extras { take(name, atMost: .max) }
        return chosen
    }

    /// Breaks a list after its commas.
    static func detailLines(_ list: String, in width: Int) -> [String] {
        let indent = "       "
        var lines: [String] = []
        let items = list.split(separator: ", ")
        for (index, item) in items.enumerated() {
            let text = item + (index < items.count - 1 ? "," : "")
            if let last = lines.last, last.count + 1 + text.count <= width {
                lines[lines.count - 1] += " " + text
            } else {
                lines.append(indent + text)
            }
        }
        return lines
    }
}
