/// What the data on a peer or a disk survives with it, and will survive without it.
package struct DrainDocument: Equatable, Sendable, Codable {
    /// Absent, like `after`, if it stores no data.
    package var before: ToleratedFailures?
    /// Once its files have moved, given enough space on the others.
    package var after: ToleratedFailures?

    package init(before: ToleratedFailures? = nil, after: ToleratedFailures? = nil) {
        self.before = before
        self.after = after
    }

    /// Whether the remaining members cannot keep the protection with any amount of space.
    package var isWeaker: Bool {
        guard let before, let after else { return false }
        return after.hosts < before.hosts || after.zones < before.zones
            || after.disks ?? 0 < before.disks ?? 0
    }
}
