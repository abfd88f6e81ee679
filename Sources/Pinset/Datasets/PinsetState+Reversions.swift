/// Keeps the time of a key from falling when its dataset returns to earlier content (RFC 0033).
extension PinsetState {
    /// - Parameter cause: The event to wait for; `nil` dates the paths now.
    mutating func redate(_ paths: [[UInt8]], of id: DatasetID, at cause: Reversions.Cause?)
        throws(Refusal)
    {
        var dataset = try existingDataset(id)
        guard paths.reduce(0, { $0 + $1.count + 1 }) <= DatedPaths.byteLimit else {
            throw .badArgument("the paths have more than \(DatedPaths.byteLimit) bytes")
        }
        if let cause {
            dataset.reversions.announcement = .init(cause: cause, paths: paths)
        } else {
            for path in paths { dataset.reversions.floors.insert(path, at: logTime) }
        }
        save(dataset)
    }

    mutating func noteDiscard(of draft: Draft) {
        guard rules.notesReversions, draft.id.name == DraftID.objects,
            version(.latest, of: draft.id.dataset) != nil, var dataset = dataset(draft.id.dataset),
            let sequence = draft.writes.last?.sequence
        else { return }
        dataset.reversions.apply(.discard(sequence: sequence), at: logTime)
        save(dataset)
    }

    /// - Parameter changed: Claims as they were before a removal, a restoration or a move.
    mutating func noteNewestVersion(of id: DatasetID, afterChanging changed: [Claim]) {
        guard rules.notesReversions, var dataset = dataset(id) else { return }
        let own = changed.filter { $0.version?.dataset == id }
        let current = version(.latest, of: id)
        let candidates = own.filter(\.isLive) + newestVersion(of: id, besides: own)
        let previous = candidates.min { $0.isNewer(than: $1) }
        guard previous?.id != current?.id else { return }
        let shown = previous?.id ?? dataset.reversions.lastShown
        dataset.reversions.lastShown = current == nil ? shown : nil
        if let shown, let current, shown != current.id {
            let root = previous?.root ?? claim(shown)?.root
            dataset.reversions.apply(
                .newest(from: shown, to: current.id), at: logTime, hasSameRoot: root == current.root
            )
        }
        save(dataset)
    }

    /// The newest live version that is none of these, if there is one.
    package func newestVersion(of id: DatasetID, besides excluded: [Claim]) -> [Claim] {
        let ids = Set(excluded.map(\.id))
        let newest = versions(of: id, below: .max, limit: ids.count + 1)
        return Array(newest.filter { !ids.contains($0.id) }.prefix(1))
    }
}

extension Reversions {
    fileprivate mutating func apply(_ cause: Cause, at time: LogTime, hasSameRoot: Bool = false) {
        let announced = announcement.take().flatMap { $0.cause == cause ? $0.paths : nil }
        for path in announced ?? (hasSameRoot ? [] : [[]]) { floors.insert(path, at: time) }
    }
}
