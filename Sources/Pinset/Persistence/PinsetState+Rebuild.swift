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
        accessTable = backup?.accessTable ?? AccessTable()
        modes = backup?.modes ?? []
    }

    /// Commits the open, fully sealed uploads of distinct roots, and stores them with their claims.
    ///
    /// - Parameters:
    ///   - saved: Must be free of conflicts, and have a claim on every root and each draft's dataset.
    ///   - layerRoots: The index root of each layer that is not a flat layout.
    package mutating func install(
        _ records: [RootRecord], with saved: SavedCatalog, drafts: [Draft] = [],
        layerRoots: [UploadID: CID] = [:]
    ) throws(Refusal) {
        for owner in saved.owners { accessTable.save(owner) }
        for dataset in saved.datasets { catalog.save(dataset) }
        for claim in saved.claims {
            catalog.save(claim)
            catalog.lastID = max(catalog.lastID, claim.rank)
        }
        let flat = Set(records.flatMap(\.uploads))
        let layers = layerRoots.filter { !flat.contains($0.key) }.sorted { $0.key < $1.key }
        for (id, root) in layers { try markCommitted(id, root: root) }
        for var record in records {
            try commitLayouts(of: record)
            let claims = claims(on: record.root)
            record.summarize(claims)
            if !claims.contains(where: \.isLive), let end = claims.compactMap(\.deadline).max() {
                insertRemoved(RemovedRoot(record: record, end: end))
            } else {
                setPin(record)
            }
        }
        for draft in drafts { save(draft) }
        updateAttributeStacks()
        for (id, root) in layers {
            layerTable.setIndexRoot(root, of: id)
            _ = releaseManifest(id)
        }
        regroup()
    }

    /// Gives a rebuilt state the tokens of the state that it replaces.
    package mutating func keepTokens(of previous: PinsetState) {
        for token in previous.allTokens {
            accessTable.save(token)
            guard let saved = previous.owner(token.owner) else { continue }
            var record = owner(saved.id) ?? owner(named: saved.name) ?? saved
            (record.quotaByteCount, record.quotaPosition) = (
                saved.quotaByteCount, saved.quotaPosition
            )
            add(token: token.id, to: record)
        }
    }

    /// The owners that this state has, or would have after the activation of cluster version 3.
    package var ownersAtVersion3: [OwnerRecord] {
        guard !rules.hasClaims else { return allOwners }
        var migrated = PinsetState()
        migrated.logTime = logTime
        for token in tokens.values { migrated.accessTable.save(token) }
        migrated.migrateToVersion3()
        return migrated.allOwners
    }

    private mutating func commitLayouts(of record: RootRecord) throws(Refusal) {
        let root = record.root
        guard roots[root] == nil else { throw .badArgument("root \(root) is pinned twice") }
        for layout in record.layouts where layout.layers.isEmpty {
            try markCommitted(layout.upload, root: root)
        }
    }

    private mutating func markCommitted(_ id: UploadID, root: CID) throws(Refusal) {
        let index = try openRecord(id).openedIndex
        uploadTable.end(id, as: .committed(root: root, at: logTime), at: index, ordersByID: false)
    }
}
