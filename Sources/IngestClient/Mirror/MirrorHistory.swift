import IngestAPI

/// One dataset on either side of a mirror. Its versions are oldest first.
struct MirrorHistory {
    var live: [MirroredPin] = []
    /// Those that can still be restored.
    var removed: [MirroredPin] = []
    var lastNumber = 0
    /// Lower numbers that no version has had.
    var skipped: [ClosedRange<Int>] = []

    func isUnused(_ number: Int) -> Bool {
        number > lastNumber || skipped.contains { $0.contains(number) }
    }

    /// Whether one of these live versions is locked, while `other` has no lock on its root.
    func hasLock(at positions: Set<Int>, missingFrom other: MirrorHistory) -> Bool {
        let locked = Set(other.live.filter(\.isLocked).map(\.root.asV1))
        return positions.contains { live[$0].isLocked && !locked.contains(live[$0].root.asV1) }
    }

    /// Whether a version with one of these numbers has been deleted permanently.
    func hasDeletedVersion(from first: Int, through last: Int) -> Bool {
        let known = Set((live + removed).map(\.number))
        var number = first
        while number <= min(last, lastNumber) {
            if let gap = skipped.first(where: { $0.contains(number) }) {
                number = gap.upperBound
            } else if !known.contains(number) {
                return true
            }
            number += 1
        }
        return false
    }
}

extension ServiceClient {
    func mirroredHistory(of entry: CatalogEntry) async throws -> MirrorHistory {
        let address = DatasetAddress(entry.name, owner: entry.owner ?? "none")
        var history = MirrorHistory(
            live: try await mirroredVersions(of: address), lastNumber: entry.lastVersion)
        if entry.removedVersions > 0 {
            history.removed = try await mirroredVersions(of: address, removed: true)
        }
        history.skipped = entry.skippedVersions.compactMap {
            $0.count == 2 && $0[0] <= $0[1] ? $0[0]...$0[1] : nil
        }
        return history
    }
}
