/// Selects the columns of a table that fit a terminal. A pipe gets all of them, in the released order.
struct TerminalLayout {
    /// Shown in this order, if the table has them. A value that does not fit follows below its row.
    var columns: [String]
    /// Follow while there is space.
    var extras: [String] = []
    /// Those of `columns` that shrink to make room for the others.
    var elastic: [String] = []
    /// Is printed below its row, without a label.
    var detail: String?
    /// Those of `extras` that follow below their row if they get no column.
    var kept: [String] = []
    /// Headings that differ from those of a pipe.
    var titles: [String: String] = [:]
    /// Columns with plain numbers of bytes, which get a unit.
    var byteCounts: Set<String> = []

    static let shards = TerminalLayout(
        columns: ["SHARD", "CID", "BYTES"], extras: ["BLOCKS", "FILE BYTES"], detail: "PEERS",
        titles: ["BYTES": "SIZE", "FILE BYTES": "FILE SIZE"], byteCounts: ["BYTES", "FILE BYTES"])

    private static let gap = 2
    private static let leastElasticWidth = 8
    private static let indent = "    "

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

    /// Indents phrases, and breaks the lines between them. A long phrase is broken between its words.
    static func detailLines(_ phrases: [String], in width: Int) -> [String] {
        let pieces = phrases.flatMap { phrase in
            indent.count + phrase.count <= width
                ? [phrase] : phrase.split(separator: " ").map(String.init)
        }
        var lines: [String] = []
        for piece in pieces {
            if let last = lines.last, last.count + 1 + piece.count <= width {
                lines[lines.count - 1] += " " + piece
            } else {
                lines.append(indent + piece)
            }
        }
        return lines
    }

    /// Ends each item but the last with a separator.
    static func phrases(_ items: [String], separator: String) -> [String] {
        items.dropLast().map { $0 + separator } + items.suffix(1)
    }
}
