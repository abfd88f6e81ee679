import Multiformats

/// Lookup of pins by name and owner. Pins that share both are versions of one dataset.
extension PinsetState {
    /// Selects pins that were added without a token, wherever an owner is expected.
    package static let noOwner = "none"

    /// Pinned roots with this name and owner, newest first; `nil` matches all.
    ///
    /// - Parameter owner: A token ID, the name of a cluster token, or `noOwner`.
    package func versions(named name: String?, owner: String?) -> [RootRecord] {
        let named = name.map { (rootsByName[$0] ?? []).compactMap { roots[$0] } }
        return newestFirst(named ?? Array(roots.values), owner: owner)
    }

    /// Like `versions`, for removed roots that can still be restored.
    package func removedVersions(named name: String?, owner: String?) -> [RootRecord] {
        let named = removedRoots.values.map(\.record).filter {
            name == nil || $0.options.name == name
        }
        return newestFirst(named, owner: owner)
    }

    private func newestFirst(_ records: [RootRecord], owner: String?) -> [RootRecord] {
        guard let owner else { return records.sorted { $0.isNewer(than: $1) } }
        let named = tokens[owner] == nil ? tokens.values.filter { $0.name == owner } : []
        let ids = Set(named.map(\.id) + [owner])
        return newestFirst(records.filter { ids.contains($0.owner ?? Self.noOwner) }, owner: nil)
    }
}

extension RootRecord {
    /// Orders versions by their latest add. Version 1 recorded only its time, not its log index.
    package func isNewer(than other: RootRecord) -> Bool {
        (addedIndex ?? .beforeFirst, pinnedAt, root)
            > (other.addedIndex ?? .beforeFirst, other.pinnedAt, other.root)
    }
}
