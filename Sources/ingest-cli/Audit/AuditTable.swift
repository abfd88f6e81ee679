import IngestAPI

/// Formats audit entries page by page. Each version gets a line, so that `grep` finds its actor.
struct AuditTable {
    private static let head = ["TIME", "ACTOR", "ADDRESS", "ACTION", "SUBJECT", "ROOT", "DETAILS"]

    /// The cells that have determined the column widths so far, which never shrink.
    private var widest: [String]?

    mutating func lines(for entries: [AuditEntryDocument]) -> [String] {
        let rows = entries.flatMap(Self.rows)
        var table = TextTable(Self.head)
        if Console.shared.outputIsTerminal {
            table.terminalLayout = TerminalLayout(
                columns: ["TIME", "ACTOR", "ACTION", "SUBJECT"], extras: ["ADDRESS", "ROOT"],
                elastic: ["SUBJECT", "ACTOR"], detail: "DETAILS")
            for row in rows { table.add(row) }
            return table.shownLines
        }
        table.add(widest ?? Self.head)
        for row in rows { table.add(row) }
        let lines = table.lines
        defer {
            widest = rows.reduce(widest ?? Self.head) {
                zip($0, $1).map { $1.count > $0.count ? $1 : $0 }
            }
        }
        return (widest == nil ? [lines[0]] : []) + lines.dropFirst(2)
    }

    private static func rows(of entry: AuditEntryDocument) -> [[String]] {
        let details =
            entry.details.sorted { $0.key < $1.key }.map { "\($0.key)=\(quoted($0.value))" }
            + (entry.actor.request.map { ["via=\(quoted($0))"] } ?? [])
        let start = [
            WallTime(seconds: entry.time.seconds).description, entry.actor.description,
            entry.actor.address ?? "-", entry.action,
        ]
        let owner = entry.ownerName ?? entry.owner
        let versions = entry.versions.isEmpty ? [nil] : entry.versions.map(Optional.some)
        return versions.map { version in
            let name = entry.dataset.map { $0 + (version?.version.map { "@\($0)" } ?? "") }
            let subject = [name, owner.map { "(\($0))" }].compactMap(\.self).joined(separator: " ")
            return start + [
                subject.isEmpty ? "-" : subject, version?.root ?? "-",
                details.joined(separator: " "),
            ]
        }
    }

    private static func quoted(_ text: String) -> String {
        guard text.contains(where: { $0 == " " || $0 == "\"" }) else { return text }
        return "\"" + text.replacing("\"", with: "\\\"") + "\""
    }
}
