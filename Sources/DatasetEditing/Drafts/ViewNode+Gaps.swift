import Multiformats

extension ViewNode {
    var knownGaps: [NameGaps.Gap] {
        guard !runs.isEmpty else { return [] }
        return reader.cache.gaps.withLock { $0.value(for: gapKey) }?.gaps(under: storedRuns) ?? []
    }

    /// Has no effect with staged changes, which have no CID to identify them.
    func noteGap(from start: [UInt8], to end: [UInt8]?) {
        let current = storedRuns
        guard current.count == runs.count else { return }
        reader.cache.gaps.withLock { cache in
            var known = cache.value(for: gapKey) ?? NameGaps()
            known.insert(.init(start: start, end: end, runCount: current.count), under: current)
            cache.insert(known, for: gapKey, cost: known.byteCount + path.key.count)
        }
    }

    private var gapKey: NameGaps.Key { NameGaps.Key(path: path, stored: stored?.cid) }

    /// Only the last run can be staged.
    private var storedRuns: [CID] {
        runs.compactMap { if case .stored(let outline) = $0 { outline.cid } else { nil } }
    }
}
