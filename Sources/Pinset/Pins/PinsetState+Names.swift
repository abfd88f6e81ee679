import Multiformats

/// Lists roots by name and owner, for the routes that show one pin per root.
extension PinsetState {
    /// Selects pins that were added without a token, wherever an owner is expected.
    package static let noOwner = "none"

    /// The pinned roots that have a claim with this name and owner; `nil` matches all. Each root
    /// appears once, as its newest such claim describes it, and the newest comes first.
    ///
    /// - Parameters:
    ///   - owner: See `ownerIDs(matching:)`.
    ///   - token: Omits the claims that it may not see.
    package func versions(
        named name: String?, owner: String?, seenBy token: TokenRecord? = nil
    ) -> [RootRecord] {
        versions(named: name, owner: owner, seenBy: token, from: nil, limit: .max)
    }

    /// A page of `versions`. It begins with `first`, or at the start if that root is not selected.
    func versions(
        named name: String?, owner: String?, seenBy token: TokenRecord?, from first: CID?,
        limit: Int
    ) -> [RootRecord] {
        let owners = owner.map(ownerIDs)
        let isSelected = selection(name: name, owners: owners, token: token)
        func newest(on root: CID) -> Claim? {
            Claim.displayed(among: claims(on: root).filter { $0.isLive && isSelected($0.options) })
        }
        let lists: [SortedSet<ClaimKey>] =
            if let name, !name.isEmpty {
                datasets(named: name).filter { owners?.contains($0.owner ?? Self.noOwner) != false }
                    .compactMap { catalog.liveVersions[$0.id] }
            } else {
                owners?.compactMap { catalog.liveByOwner[$0] } ?? Array(catalog.liveByOwner.values)
            }
        let start = first.flatMap(newest).map(ClaimKey.init)
        var found: [Claim] = []
        for list in lists {
            let keys = list.elements { key in start.map { key < $0 } ?? false }
            let listed = keys.lazy.compactMap { self.claim($0.id) }
            found += listed.filter { newest(on: $0.root)?.id == $0.id }.prefix(limit)
        }
        return found.sorted { $0.isNewer(than: $1) }.prefix(limit).compactMap { record(of: $0) }
    }

    /// Like `versions`, for each removed claim that can still be restored.
    package func removedVersions(
        named name: String?, owner: String?, seenBy token: TokenRecord? = nil
    ) -> [RootRecord] {
        removedRecords(named: name, owner: owner, seenBy: token).map(\.record)
    }

    /// Newest first.
    func removedRecords(named name: String?, owner: String?, seenBy token: TokenRecord?)
        -> [RemovedRoot]
    {
        let isSelected = selection(name: name, owners: owner.map(ownerIDs), token: token)
        return removedClaims.filter { isSelected($0.options) }.compactMap { claim in
            guard let record = record(of: claim, withOwnPolicy: true), let end = claim.deadline
            else { return nil }
            return RemovedRoot(record: record, end: end)
        }
    }

    private func selection(
        name: String?, owners: Set<String>?, token: TokenRecord?
    ) -> (UploadOptions) -> Bool {
        {
            (name == nil || $0.name == name) && owners?.contains($0.owner ?? Self.noOwner) != false
                && token?.maySee($0) != false
        }
    }
}
