import IngestAPI

/// The output of `peers connections`.
struct ConnectionView {
    private let servers: [ConnectionsDocument.Server]
    private let findings: [String]

    init(_ connections: ConnectionsDocument) {
        servers = connections.servers
        findings = connections.findings
    }

    /// A matrix, or one row for each server if the matrix is too wide.
    ///
    /// - Parameter width: That of the terminal; `nil` for a pipe.
    func lines(width: Int?) -> [String] {
        guard servers.count > 1 else { return findings }
        guard let width else { return matrix.lines + findings }
        let fits = matrix.lines.allSatisfy { $0.count <= width }
        return (fits ? matrix.lines : list.lines(forTerminalWidth: width))
            + findings.flatMap { HealthText.wrapped($0, after: "") }
    }

    var graphLines: [String] {
        let quoted = PlacementGraph.quoted
        var lines = ["digraph connections {", "  node [shape=box];"]
        for server in servers {
            let label = quoted("\(server.name)\n\(server.address)")
            let style = server.links == nil ? ", style=dashed" : ""
            lines.append("  \(quoted(server.id)) [label=\(label)\(style)];")
        }
        for source in servers {
            for target in servers {
                guard let link = source.links?[target.id] else { continue }
                let style = link.works ? "" : ", color=red, fontcolor=red, style=dashed"
                lines.append(
                    "  \(quoted(source.id)) -> \(quoted(target.id)) "
                        + "[label=\(quoted(Self.text(of: link)))\(style)];")
            }
        }
        return lines + ["}"]
    }

    private var matrix: TextTable {
        var table = TextTable(["FROM \\ TO"] + servers.map { TerminalText.escaped($0.name) })
        for source in servers {
            let cells = servers.map { target in
                target.id == source.id ? "-" : source.links?[target.id].map(Self.text) ?? "?"
            }
            table.add([source.name] + cells)
        }
        return table
    }

    private var list: TextTable {
        let head = ["SERVER", "REACHES", "SLOWEST", "CANNOT REACH"]
        var table = TextTable(head)
        table.rightAligned = [1, 2]
        table.terminalLayout = TerminalLayout(columns: head, elastic: ["SERVER", "CANNOT REACH"])
        for source in servers {
            guard let links = source.links else {
                table.add([source.name, "?", "?", ""])
                continue
            }
            let failed = servers.filter { links[$0.id]?.works == false }
            table.add([
                source.name, "\(links.count - failed.count) of \(links.count)",
                links.values.compactMap(\.microseconds).max().map(Self.milliseconds) ?? "-",
                failed.map(\.name).joined(separator: ", "),
            ])
        }
        return table
    }

    private static func text(of link: ConnectionsDocument.Link) -> String {
        link.microseconds.map(milliseconds) ?? link.state
    }

    private static func milliseconds(_ microseconds: Int) -> String {
        let tenths = max(1, microseconds / 100)
        return tenths < 100 ? "\(tenths / 10).\(tenths % 10) ms" : "\(tenths / 10) ms"
    }
}
