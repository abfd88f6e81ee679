import Glibc
import IngestAPI
import ShardPlanner

/// A table for people: a head, and columns as wide as what is in them.
struct TextTable {
    private var rows: [[String]]
    /// Columns of numbers, from 0.
    var rightAligned: Set<Int> = []
    /// Without it, a terminal gets the same lines as a pipe.
    var terminalLayout: TerminalLayout?

    init(_ head: [String]) { rows = [head] }

    mutating func add(_ row: [String]) {
        precondition(row.count == rows[0].count, "every row has all columns")
        rows.append(row.map { TerminalText.escaped($0) })
    }

    var lines: [String] {
        let widths = rows[0].indices.map { column in
            rows.reduce(0) { max($0, $1[column].count) }
        }
        return rows.map { row in
            let cells = row.enumerated().map { column, text in
                let blanks = String(repeating: " ", count: widths[column] - text.count)
                return rightAligned.contains(column) ? blanks + text : text + blanks
            }
            var line = cells.joined(separator: "  ")
            while line.last == " " { line.removeLast() }
            return line
        }
    }

    func lines(forTerminalWidth width: Int) -> [String] {
        guard let layout = terminalLayout else { return lines }
        let head = rows[0]
        let cells = terminalRows(layout)
        let needed = head.indices.map { column in cells.reduce(0) { max($0, $1[column].count) } }
        let chosen = layout.fit(Dictionary(uniqueKeysWithValues: zip(head, needed)), in: width)
            .compactMap { name, width in head.firstIndex(of: name).map { ($0, width) } }
        var narrow = self
        narrow.rightAligned = Set(chosen.indices.filter { rightAligned.contains(chosen[$0].0) })
        narrow.rows = cells.map { row in
            chosen.map {
                row[$0].count <= $1 ? row[$0] : row[$0].prefix($1 - 1) + String(Symbols.ellipsis)
            }
        }
        let widths = Dictionary(chosen) { first, _ in first }
        let kept = (layout.columns + layout.kept).compactMap(head.firstIndex)
        let detail = layout.detail.flatMap(head.firstIndex)
        return narrow.lines.enumerated().flatMap { index, line in
            guard index > 0 else { return [line] }
            let row = cells[index]
            let omitted = kept.filter { row[$0].count > widths[$0] ?? 0 && row[$0] != "-" }
                .map { "\(cells[0][$0].lowercased()): \(row[$0])" }
            let items = detail.map { row[$0].split(separator: ", ").map(String.init) } ?? []
            let paragraphs = [
                TerminalLayout.phrases(omitted, separator: ";"),
                TerminalLayout.phrases(items, separator: ","),
            ]
            return [line] + paragraphs.flatMap { TerminalLayout.detailLines($0, in: width) }
        }
    }

    /// With the headings and units of a terminal.
    private func terminalRows(_ layout: TerminalLayout) -> [[String]] {
        let body = rows.dropFirst().map { row in
            zip(rows[0], row).map { name, text in
                guard layout.byteCounts.contains(name), let count = Int(text) else { return text }
                return ByteCountText.text(count)
            }
        }
        return [rows[0].map { layout.titles[$0] ?? $0 }] + body
    }

    /// `nil` unless standard output is a terminal.
    static var terminalColumnCount: Int? {
        Console.shared.outputIsTerminal ? max(80, terminalWidth(of: STDOUT_FILENO)) : nil
    }

    /// The lines for standard output.
    var shownLines: [String] { Self.terminalColumnCount.map(lines(forTerminalWidth:)) ?? lines }

    /// The columns and headings of `terminalLayout` in a pipe too, where the width has no limit.
    var laidOutLines: [String] {
        lines(forTerminalWidth: Self.terminalColumnCount ?? Int(Int32.max))
    }

    func print() throws {
        for line in shownLines { try Console.shared.printLine(line) }
    }
}

/// A peer for people: its name where it has one, and the end of its ID, which tells peers apart.
func peerText(_ id: String, _ name: String?) -> String {
    guard let name, !name.isEmpty else { return id }
    return "\(name) (…\(id.suffix(8)))"
}

/// Where a file is: a peer as in `peerText`, or `PEER:PATH` for a disk.
func holderText(_ id: String, _ name: String?, _ disk: DiskReference?) -> String {
    guard let disk else { return peerText(id, name) }
    return "\(name.flatMap { $0.isEmpty ? nil : $0 } ?? id):\(disk.path)"
}
