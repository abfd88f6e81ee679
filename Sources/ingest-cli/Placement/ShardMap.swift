import IngestAPI

/// The pictures of `shards --map`.
enum ShardMap {
    private static let signsPerLine = 64
    private static let labelLimit = 22
    private static let shades = [
        Symbols.choose("░", ascii: ":"), Symbols.choose("▒", ascii: "="),
        Symbols.choose("▓", ascii: "*"), Symbols.full,
    ]

    /// For a pipe: a sign for each shard, with the worst roots first.
    static func signLines(of tables: [ShardTable], peerCount: Int) -> [String] {
        let states = tables.map { ShardState.all(in: $0, peerCount: peerCount) }
        let worst = states.map { max($0.max() ?? .healthy, .overReplicated) }
        var lines: [String] = []
        for index in tables.indices.sorted(by: { (worst[$1], $0) < (worst[$0], $1) }) {
            lines.append(
                tables[index].root + (tables[index].name.isEmpty ? "" : "  \(tables[index].name)"))
            for begin in stride(from: 0, to: states[index].count, by: signsPerLine) {
                lines.append(
                    String(states[index].dropFirst(begin).prefix(signsPerLine).map(\.sign)))
            }
        }
        var explained: [ShardState] = [.healthy, .underReplicated, .unavailable, .overReplicated]
        if states.joined().contains(.misplaced) { explained.append(.misplaced) }
        return lines + [explained.map(\.legend).joined(separator: "  ")]
    }

    /// For a terminal: shards against disks. With many shards, a column stands for several.
    static func gridLines(of summary: ShardSummary) -> [String] {
        let rows = rows(of: summary)
        let columns = summary.columnStates.indices
        let counts = rows.map { row in
            columns.map { column in row.held.reduce(0) { $0 + $1.fileCounts[column] } }
        }
        let most = max(1, counts.joined().max() ?? 1)
        let isExact = summary.shardsPerColumn == 1
        func cell(_ count: Int) -> Character {
            guard count > 0 else { return Symbols.empty }
            if !isExact { return shades[(count * shades.count - 1) / most] }
            return most == 1 ? Symbols.full : count < 10 ? Character("\(count)") : "+"
        }
        var table = TextTable(["shard", scale(summary.columnNumbers)])
        for (row, counts) in zip(rows, counts) {
            let cells = columns.map { column in
                row.held.contains { $0.unreadableColumns.contains(column) }
                    ? "x" : cell(counts[column])
            }
            table.add([
                row.label.count > labelLimit ? "…" + row.label.suffix(labelLimit - 1) : row.label,
                String(cells),
            ])
        }
        table.add(["state", String(summary.columnStates.map(\.sign))])

        var legend =
            !isExact
            ? "A column has \(summary.shardsPerColumn.grouped) shards: \(shades[0]) few files to \(Symbols.full) many"
            : most == 1 ? "\(Symbols.full) a file" : "1-9 number of files"
        if summary.holdings.values.contains(where: { !$0.unreadableColumns.isEmpty }) {
            legend += "  x offline or damaged"
        }
        let states = ShardState.allCases.filter(summary.columnStates.contains)
        return table.lines + ["", legend, states.map(\.legend).joined(separator: "  ")]
    }

    private static func rows(of summary: ShardSummary) -> [(
        label: String, held: [ShardSummary.Holding]
    )] {
        let servers = summary.names.servers
        guard summary.names.showsDisks else {
            return servers.map { ($0.name, $0.disks.compactMap { summary.holdings[$0.id] }) }.filter
            { !$0.1.isEmpty }
        }
        return servers.flatMap { server in
            server.disks.map {
                ("\(server.name):\($0.label)", [summary.holdings[$0.id]].compactMap(\.self))
            }
        }
    }

    /// The shard number of every eighth column.
    private static func scale(_ numbers: [Int]) -> String {
        stride(from: 0, to: numbers.count, by: 8).reduce("") { line, column in
            line + String(repeating: " ", count: max(0, column - line.count)) + "\(numbers[column])"
        }
    }
}
