import Multiformats
import Pinset

/// Decides which repairs a holder takes over. The first holder in line may make no progress for
/// reasons of its own, such as a slow disk, and the shard must not wait for it.
struct RepairTurns: Sendable {
    /// When each file was first seen waiting.
    private var since: [CID: Duration] = [:]
    /// Holders that have let a file wait for a whole turn, and have not caught up since.
    private var late: Set<PeerID> = []

    /// A holder takes over a file when each holder ahead of it has had a turn. It does not wait for
    /// late holders again, or a backlog would advance by only one window in each turn.
    ///
    /// - Parameter started: The files that some holder is repairing now.
    mutating func overdue(
        _ lines: [RepairLine], for holders: Set<PeerID>, started: Set<CID>, at now: Duration,
        turn: Duration
    ) -> [PeerID: Set<CID>] {
        since = lines.reduce(into: [:]) { $0[$1.file] = since[$1.file] ?? now }
        func wait(_ line: RepairLine) -> Duration { now - since[line.file, default: now] }
        late = late.intersection(lines.compactMap(\.holders.first))
            .union(lines.filter { wait($0) >= turn }.compactMap(\.holders.first))
        var overdue: [PeerID: Set<CID>] = [:]
        for line in lines {
            let next = line.holders.firstIndex { !late.contains($0) } ?? line.holders.count
            for (place, holder) in line.holders.enumerated().dropFirst()
            where holders.contains(holder) {
                let passes = place <= next && line.isNear(place) && !started.contains(line.file)
                if passes || wait(line) >= turn * place {
                    overdue[holder, default: []].insert(line.file)
                }
            }
        }
        return overdue
    }

    /// What an operator's request takes over: each file goes to the first of `holders` in its line.
    static func all(_ lines: [RepairLine], for holders: Set<PeerID>) -> [PeerID: Set<CID>] {
        lines.reduce(into: [:]) { overdue, line in
            guard let place = line.holders.firstIndex(where: holders.contains),
                holders.count == 1 || line.isNear(place)
            else { return }
            overdue[line.holders[place], default: []].insert(line.file)
        }
    }
}

extension RepairLine {
    /// Whether the holder in this place is the next one, or places the file as well as the first.
    fileprivate func isNear(_ place: Int) -> Bool { place < max(2, preferredCount) }
}
