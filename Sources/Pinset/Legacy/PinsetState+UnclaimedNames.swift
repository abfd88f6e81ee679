import Multiformats

/// Names before cluster version 3: pins that share a name and a token are versions of one dataset.
extension PinsetState {
    func unclaimedVersions(
        named name: String?, owners: Set<String>?, after newer: RootRecord?, limit: Int
    ) -> [RootRecord] {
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

    /// The pins that a name can mean, best first.
    func unclaimedVersions(named name: String, in scope: VersionScope) -> [RootRecord] {
        let pinned = unclaimedVersions(named: name, owners: nil, after: nil, limit: .max)
        if scope == .pinned { return pinned }
        let all = removedVersions(named: name, owner: nil) + pinned
        return scope == .removedFirst ? all : all.sorted { $0.isNewer(than: $1) }
    }

    func unclaimedOwnerIDs(matching owner: String) -> Set<String> {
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
