import Multiformats

/// Selects one version of a dataset.
package enum VersionSelector: Equatable, Sendable {
    case latest
    case number(Int)
    case tag(String)

    /// Reads what follows the `@` of a reference.
    package init?(_ text: String) {
        if text == VersionTag.latest {
            self = .latest
        } else if VersionTag.isValid(text) {
            self = .tag(text)
        } else if let number = Int(text), number >= 0 {
            self = .number(number)
        } else {
            return nil
        }
    }
}

/// The versions that a reference can mean.
package enum VersionScope: Sendable {
    case pinned
    /// A restore prefers the most recently removed version.
    case removedFirst
    /// An immediate removal after a normal one must not reach the previous version.
    case pinnedOrRemoved
}

/// Looks up claims and datasets.
extension PinsetState {

    package func claim(_ id: ClaimID) -> Claim? { catalog.claims[id] }

    /// The live and removed claims on exactly this CID, newest first.
    package func claims(on root: CID) -> [Claim] {
        (catalog.claimsOfRoot[root] ?? []).compactMap(claim).sorted { $0.isNewer(than: $1) }
    }

    /// The CID options of a version; `nil` for a plain pin, and if they are unknown.
    ///
    /// A rollback by a release up to 0.9.0 recorded none. It has those of the version that it
    /// returned to, for as long as that exists.
    package func cidOptions(of claim: Claim) -> String? {
        guard let own = claim.version else { return nil }
        guard own.cidOptions == nil, own.number > 1 else { return own.cidOptions }
        return claims(on: claim.root).lazy.compactMap(\.version)
            .filter { $0.dataset == own.dataset }.compactMap(\.cidOptions).first
    }

    /// All claims that can be restored, newest first.
    package var removedClaims: [Claim] {
        catalog.removed.compactMap { claim($0.id) }.filter { !$0.isErased }
    }

    /// An owner's live claims, newest first.
    ///
    /// - Parameter owner: An owner ID, or `noOwner`.
    package func claims(ofOwner owner: String, after: Claim? = nil, limit: Int) -> [Claim] {
        claims(in: catalog.liveByOwner[owner], after: after.map(ClaimKey.init), limit: limit)
    }

    package func dataset(_ id: DatasetID) -> Dataset? { catalog.datasets[id] }

    package func dataset(of claim: Claim) -> Dataset? {
        claim.version.flatMap { dataset($0.dataset) }
    }

    /// - Parameter owner: An owner ID; `nil` without access control.
    package func dataset(named name: String, owner: String?) -> Dataset? {
        datasets(named: name).first { $0.owner == owner }
    }

    /// The datasets of all owners that have this name.
    package func datasets(named name: String) -> [Dataset] {
        catalog.datasetsByName[name]?.compactMap(dataset) ?? []
    }

    /// A page of the datasets, including those without a version, by name and then by owner.
    ///
    /// - Parameters:
    ///   - owner: An owner ID or `noOwner`; `nil` selects all.
    ///   - prefix: Of the names, in ASCII. Other datasets are not visited.
    package func datasets(
        ofOwner owner: String? = nil, withPrefix prefix: String = "", after: DatasetCursor? = nil,
        limit: Int, where isIncluded: (Dataset) -> Bool = { _ in true }
    ) -> [Dataset] {
        let keys = owner.map { catalog.datasetsByOwner[$0] ?? SortedSet() } ?? catalog.datasetOrder
        var found: [Dataset] = []
        let following = keys.elements { key in key.name < prefix || after.map { key <= $0 } == true
        }
        for key in following {
            guard found.count < limit, prefix.isEmpty || key.name.hasPrefix(prefix) else { break }
            let match = dataset(named: key.name, owner: key.owner == Self.noOwner ? nil : key.owner)
            if let match, isIncluded(match) { found.append(match) }
        }
        return found
    }

    /// The datasets whose policy has retention rules, ascending.
    package var datasetsWithRetention: [DatasetID] { Array(catalog.datasetsWithRetention) }

    package func versionCount(of id: DatasetID) -> (live: Int, removed: Int) {
        (catalog.liveVersions[id]?.count ?? 0, catalog.removedVersions[id]?.count ?? 0)
    }

    /// The tags of a dataset with the numbers of their versions.
    package func tags(of id: DatasetID) -> [String: Int] {
        (catalog.tags[id] ?? [:]).compactMapValues { claim($0)?.version?.number }
    }

    /// A page of a dataset's live or restorable versions, newest first.
    package func versions(
        of id: DatasetID, removed: Bool = false, below number: Int = .max, limit: Int = .max
    ) -> [Claim] {
        guard let keys = removed ? catalog.removedVersions[id] : catalog.liveVersions[id] else {
            return []
        }
        return keys.elements { $0.number >= number }.prefix(limit).compactMap { claim($0.id) }
    }

    /// The oldest live versions above a number, oldest first.
    package func versions(of id: DatasetID, after number: Int, limit: Int) -> [Claim] {
        let newer = catalog.liveVersions[id]?.prefix { $0.number > number } ?? []
        return newer.reversed().prefix(limit).compactMap { claim($0.id) }
    }

    package func version(
        _ selector: VersionSelector, of id: DatasetID, in scope: VersionScope = .pinned
    ) -> Claim? {
        var bound = Int.max
        switch selector {
        case .tag(let tag): return catalog.tags[id]?[tag].flatMap(claim)
        case .number(let number): bound = min(number, .max - 1) + 1
        case .latest:
            if scope == .removedFirst {
                let last = Claim.lastRemoved(among: versions(of: id, removed: true))
                if let claim = last.first { return claim }
            }
        }
        var found = versions(of: id, below: bound, limit: 1)
        if scope != .pinned { found += versions(of: id, removed: true, below: bound, limit: 1) }
        let newest = found.min { $0.isNewer(than: $1) }
        return selector == .latest || newest?.version?.number == bound - 1 ? newest : nil
    }

    /// The root as one claim describes it: with its name, owner, metadata, time and lifetime, and
    /// with only the layouts that it uses.
    ///
    /// - Parameter withOwnPolicy: Also with its redundancy, instead of the effective one.
    package func record(of claim: Claim, withOwnPolicy: Bool = false) -> RootRecord? {
        guard var record = storedRoot(claim.root) else { return nil }
        record.describe(claim)
        record.pinnedAt = claim.createdAt
        if let own = record.retained.first(where: { $0.claims?.users.contains(claim.id) == true }) {
            record.layout = own
        }
        record.retained.removeAll {
            !$0.isDispensable && $0.claims?.keepers.contains(claim.id) == false
        }
        if withOwnPolicy {
            record.options.policy = claim.options.policy
            record.summary?.policies = []
        }
        return record
    }

    /// The layout of a token's owner, if that is not the root's current one.
    package func separateLayout(of cid: CID, usedBy token: TokenRecord) -> ShardLayout? {
        root(cid)?.retained.first { layout in
            (layout.claims?.users ?? []).lazy.compactMap(claim).contains {
                $0.isLive && $0.owner == token.owner && token.maySee($0.options)
            }
        }
    }

    /// Whether some owners of a pinned root use other shards than the rest.
    package func hasSeparateLayouts(_ cid: CID) -> Bool {
        root(cid)?.retained.contains { $0.claims?.users.isEmpty == false } ?? false
    }

    /// A pinned root as a token may see it; `nil` if it may see no claim on it.
    package func root(_ cid: CID, seenBy token: TokenRecord?) -> RootRecord? {
        guard let root = root(cid) else { return nil }
        guard let token, !token.mayListAllPins else { return root }
        let visible = claims(on: root.root).filter { $0.isLive && token.maySee($0.options) }
        return Claim.displayed(among: visible).flatMap { record(of: $0) }
    }

    /// The live and then the restorable versions.
    func allVersions(of id: DatasetID) -> [Claim] {
        versions(of: id) + versions(of: id, removed: true)
    }

    func claims(in keys: SortedSet<ClaimKey>?, after: ClaimKey?, limit: Int) -> [Claim] {
        keys?.elements(after: after).prefix(limit).compactMap { claim($0.id) } ?? []
    }
}
