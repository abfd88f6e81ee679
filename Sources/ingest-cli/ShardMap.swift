import IngestAPI

/// Roots as pictures for a terminal: a sign for each shard, those roots first that lack most.
enum ShardMap {
    private static let width = 64

    /// Signs tell apart without colours, too.
    private static func sign(_ copies: ShardTable.Copies) -> (sign: Character, colour: Int) {
        switch copies {
        case .none: ("✖", 31)
        case .tooFew: ("▲", 33)
        case .asWanted: ("■", 34)
        case .tooMany: ("●", 35)
        }
    }

    static func print(_ tables: [ShardTable], peerCount: Int) throws {
        let isColoured = Console.shared.outputIsTerminal
        let lacking = tables.map { $0.copies(peerCount: peerCount).map(severity).max() ?? 0 }
        for index in tables.indices.sorted(by: { (lacking[$1], $0) < (lacking[$0], $1) }) {
            let table = tables[index]
            try Console.shared.printLine(table.root + (table.name.isEmpty ? "" : "  \(table.name)"))
            for line in lines(of: table.copies(peerCount: peerCount), isColoured: isColoured) {
                try Console.shared.print(Array((line + "\n").utf8))
            }
        }
        try Console.shared.printLine(
            "■ healthy  ▲ under-replicated  ✖ unavailable  ● over-replicated")
    }

    /// - Returns: Lines of up to 64 signs.
    static func lines(of copies: [ShardTable.Copies], isColoured: Bool) -> [String] {
        stride(from: 0, to: copies.count, by: width).map { begin in
            copies[begin..<min(begin + width, copies.count)].map { copies in
                let (sign, colour) = sign(copies)
                return isColoured ? "\u{1b}[\(colour)m\(sign)\u{1b}[0m" : String(sign)
            }.joined()
        }
    }

    private static func severity(_ copies: ShardTable.Copies) -> Int {
        switch copies {
        case .none: 2
        case .tooFew: 1
        case .asWanted, .tooMany: 0
        }
    }
}
