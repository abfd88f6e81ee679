import IngestAPI
import ShardPlanner

/// Peers in their zones, roots, and how many shards of each are where, in Graphviz' language.
enum PlacementGraph {
    static func lines(_ peers: [PeerDocument], _ tables: [ShardTable]) -> [String] {
        var lines = ["digraph placement {", "  rankdir=LR; node [shape=box];"]
        let zones = Dictionary(grouping: peers) { $0.storage?.zone ?? "" }
        for (number, zone) in zones.keys.sorted().enumerated() {
            lines.append("  subgraph cluster_\(number) { label=\(quoted(zone));")
            for peer in zones[zone] ?? [] {
                let used = ByteCountText.text(Int(clamping: peer.storage?.usedBytes ?? 0))
                let label = "\(peerText(peer.id, peer.peername))\n\(used)"
                let style = peer.storage?.state == "down" ? ", style=dashed" : ""
                lines.append("    \(quoted(peer.id)) [label=\(quoted(label))\(style)];")
            }
            lines.append("  }")
        }
        for table in tables {
            let name = table.name.isEmpty ? "…\(table.root.suffix(8))" : table.name
            lines.append("  \(quoted(table.root)) [label=\(quoted(name)), shape=ellipse];")
            let counts = table.shards.flatMap { Set($0.peers.map(\.id)) }.reduce(into: [:]) {
                $0[$1, default: 0] += 1
            }
            for (peer, count) in counts.sorted(by: { $0.key < $1.key }) {
                lines.append("  \(quoted(table.root)) -> \(quoted(peer)) [label=\(count)];")
            }
        }
        return lines + ["}"]
    }

    static func quoted(_ text: String) -> String {
        let escaped = text.flatMap { character -> [Character] in
            switch character {
            case "\"", "\\": ["\\", character]
            case "\n": ["\\", "n"]
            default: [character]
            }
        }
        return "\"" + String(escaped) + "\""
    }
}
