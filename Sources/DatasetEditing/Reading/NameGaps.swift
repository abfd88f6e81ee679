import Multiformats

/// The ranges of names in one directory of a view that were found to have no entry.
///
/// They let a listing skip the removals of a draft. A gap stays valid when runs are appended, except
/// for the names that those runs change, so the next listing examines only these.
struct NameGaps: Sendable {
    struct Key: Hashable {
        let path: EditPath
        /// The underlying entry.
        let stored: CID?
    }

    struct Gap: Sendable {
        let start: [UInt8]
        /// Exclusive; `nil` for the end of the directory.
        let end: [UInt8]?
        /// The number of the directory's oldest runs that it accounts for.
        let runCount: Int

        func ends(after name: [UInt8]) -> Bool { end.map(name.precedes) ?? true }

        func ends(after other: Gap) -> Bool { other.end.map(ends(after:)) ?? false }
    }

    private static let countLimit = 64

    /// Those with changes below the directory, oldest first.
    private var runs: [CID] = []
    private var gaps: [Gap] = []

    /// Its approximate memory.
    var byteCount: Int {
        gaps.reduce(256 + MemoryLayout<CID>.stride * runs.count) {
            $0 + 128 + $1.start.count + ($1.end?.count ?? 0)
        }
    }

    /// The gaps that are valid for a directory with these runs.
    func gaps(under current: [CID]) -> [Gap] {
        let sharedCount = zip(runs, current).prefix { $0 == $1 }.count
        return gaps.filter { $0.runCount <= sharedCount }
    }

    /// - Parameter current: The runs that the gap accounts for.
    mutating func insert(_ gap: Gap, under current: [CID]) {
        if !runs.starts(with: current) { (gaps, runs) = (gaps(under: current), current) }
        // Gaps of fewer runs stay, because a merge of the newer runs leaves them valid.
        gaps.removeAll {
            $0.runCount == gap.runCount && !$0.start.precedes(gap.start) && !$0.ends(after: gap)
        }
        gaps = gaps.suffix(Self.countLimit - 1) + [gap]
    }
}
