import Multiformats

/// Lookup of pins by name and owner. Pins that share both are versions of one dataset.
extension PinsetState {
    /// Selects pins that were added without a token, wherever an owner is expected.
    package static let noOwner = "none"

    /// Pinned roots with this name and owner, newest first; `nil` matches all.
    ///
    /// - Parameter owner: A token ID, the name of a cluster token, or `noOwner`.
    package func versions(named name: String?, owner: String?) -> [RootRecord] {
        versions(named: name, owner: owner, after: nil, limit: .max)
    }

    func versions(
        named name: String?, owner: String?, after newer: RootRecord?, limit: Int
    ) -> [RootRecord] {
        let owners = owner.map { ownerIDs($0) }
        let lists: [SortedSet<VersionKey>] =
            if let name {
                [rootIndex.byName[name] ?? SortedSet()]
            } else {
                owners?.compactMap { rootIndex.byOwner[$0] } ?? Array(rootIndex.byOwner.values)
            }
        var found: [RootRecord] = []
        for list in lists {
            let start = found.count
            for key in list.elements(after: newer.map(VersionKey.init)) {
                guard found.count - start < limit else { break }
                guard let root = roots[key.root] else { continue }
                if owners?.contains(root.owner ?? Self.noOwner) != false { found.append(root) }
            }
        }
        return Array(found.sorted { $0.isNewer(than: $1) }.prefix(limit))
    }

    /// Like `versions`, for removed roots that can still be restored.
    package func removedVersions(named name: String?, owner: String?) -> [RootRecord] {
        removedRoots.values.map(\.record).filter { matches($0, name: name, owner: owner) }
            .sorted { $0.isNewer(than: $1) }
    }

    func matches(_ root: RootRecord, name: String?, owner: String?) -> Bool {
        guard name == nil || root.options.name == name else { return false }
        return owner.map { ownerIDs($0).contains(root.owner ?? Self.noOwner) } ?? true
    }

    private func ownerIDs(_ owner: String) -> Set<String> {
        let named = tokens[owner] == nil ? tokens.values.filter { $0.name == owner } : []
        return Set(named.map(\.id) + [owner])
    }
}

extension RootRecord {
    /// Orders versions by their latest add. Version 1 recorded only its time, not its log index.
    package func isNewer(than other: RootRecord) -> Bool {
        VersionKey(self) < VersionKey(other)
    }
}
