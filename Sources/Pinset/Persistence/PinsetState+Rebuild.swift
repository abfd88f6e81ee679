import Multiformats
import ShardPlanner

/// Offline construction of a standalone state. None of this goes through the log.
extension PinsetState {
    /// A state without peers or pins whose log continues after `index`.
    ///
    /// - Parameter backup: Supplies the tokens, including revoked ones, and the modes.
    package init(
        rebuildingAfter index: LogIndex, version: Int, lastGeneration: Int, backup: PinsetState?
    ) {
        self.init(lastGeneration: max(lastGeneration, backup?.lastGeneration ?? 0))
        appliedIndex = max(index, backup?.appliedIndex ?? index)
        clusterVersion = max(version, backup?.clusterVersion ?? version)
        tokens = backup?.tokens ?? [:]
        owners = backup?.owners ?? OwnerTable()
        modes = backup?.modes ?? []
    }

    /// Commits the open, fully sealed uploads of a pin and stores the pin without merging.
    ///
    /// The root must not be pinned yet, so removed pins are installed first.
    package mutating func install(_ pin: SavedPin) throws(Refusal) {
        let root = pin.record.root
        guard roots[root] == nil else { throw .badArgument("root \(root) is pinned twice") }
        for id in pin.record.uploads {
            var upload = try openRecord(id)
            upload.phase = .committed(root: root, at: logTime)
            upload.endedIndex = upload.openedIndex
            uploads[id] = upload
            openUploads.remove(id)
            endedUploads.append(id)
        }
        guard !hasClaims else {
            adopt([pin])
            return
        }
        setPin(pin.record)
        if let end = pin.removedUntil { _ = try removeRoot(root, until: end) }
    }
}
