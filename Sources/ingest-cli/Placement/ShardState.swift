import IngestAPI

/// The one state that every view shows for a shard, from the best to the worst.
enum ShardState: Comparable, CaseIterable {
    case healthy, overReplicated, misplaced, underReplicated, unavailable

    /// - Parameter peerCount: The number of replicas that "every server" means.
    static func all(in table: ShardTable, peerCount: Int) -> [ShardState] {
        zip(table.copies(peerCount: peerCount), table.shards).map { copies, shard in
            switch copies {
            case .none: .unavailable
            case .tooFew: .underReplicated
            case .tooMany: shard.isMisplaced == true ? .misplaced : .overReplicated
            case .asWanted: shard.isMisplaced == true ? .misplaced : .healthy
            }
        }
    }

    var label: String {
        switch self {
        case .healthy: "healthy"
        case .overReplicated: "over-replicated"
        case .misplaced: "misplaced"
        case .underReplicated: "under-replicated"
        case .unavailable: "unavailable"
        }
    }

    var sign: Character {
        switch self {
        case .healthy: Symbols.choose("■", ascii: "o")
        case .overReplicated: Symbols.choose("●", ascii: "+")
        case .misplaced: Symbols.choose("◆", ascii: "~")
        case .underReplicated: Symbols.choose("▲", ascii: "!")
        case .unavailable: Symbols.choose("✖", ascii: "X")
        }
    }

    var legend: String { "\(sign) \(label)" }

    /// `All 19 shards are healthy.` or `Of 19 shards, 2 are unavailable and 1 is misplaced.`
    static func sentence(for counts: [ShardState: Int], of total: Int) -> String {
        let parts = allCases.dropFirst().reversed().compactMap { state in
            counts[state].flatMap {
                $0 > 0 ? "\($0.grouped) \($0 == 1 ? "is" : "are") \(state.label)" : nil
            }
        }
        guard parts.isEmpty else {
            return "Of \(total.grouped("shard")), \(CapacityDocument.list(parts))."
        }
        return total == 1 ? "Its shard is healthy." : "All \(total.grouped) shards are healthy."
    }
}
