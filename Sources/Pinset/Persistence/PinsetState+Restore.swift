import Multiformats
import ShardPlanner

/// The way back from rows.
extension PinsetState {
    private typealias NumberedEntry = (number: Int, entry: Manifest.Entry)

    /// Restores a state from all its rows, in any order.
    ///
    /// - Throws: `newerVersion` for rows of a newer program, another error for rows that make no
    ///   state.
    package init(rows: some Sequence<StateRow>) throws(WireError) {
        var header: CBOR?
        var requestEntries: [RequestMemory.Entry] = []
        var entries: [UploadID: [NumberedEntry]] = [:]
        var shardRows = ShardRowReader()
        self.init()
        for row in rows {
            let value = try Wire.decode(row.value)
            switch row.table {
            case .header: header = value
            case .peer: try holderTable.restore(key: row.key, value)
            case .upload: try uploadTable.restore(key: row.key, value)
            case .uploadShard:
                let use = try RowKey.decodeEntry(row.key)
                let entry = try Manifest.Entry(rowValue: value)
                entries[use.upload, default: []].append((use.number, entry))
            case .shard: try shardRows.addShard(key: row.key, value)
            case .holder: try shardRows.addHolder(key: row.key, value)
            case .root: try rootTable.restorePinned(key: row.key, value)
            case .drop: try dropTable.restore(key: row.key, value)
            case .removedRoot: try rootTable.restoreRemoved(key: row.key, value)
            case .token: try accessTable.restoreToken(key: row.key, value)
            case .detached: try layerTable.restoreDetached(key: row.key, value)
            case .index: try layerTable.restoreIndex(key: row.key, value)
            case .claim: catalog.save(try Claim(wire: value))
            case .dataset: catalog.save(try Dataset(wire: value))
            case .owner: accessTable.save(try OwnerRecord(wire: value))
            case .draft: catalog.save(try Draft(wire: value))
            case .importJob: imports.save(try ImportJob(wire: value))
            case .recovery: try restoreRecoveryRow(key: row.key, value)
            case .request:
                let index = try RowKey.decodeRequest(row.key)
                requestEntries.append(try RequestMemory.Entry(index, rowValue: value))
            }
        }
        guard let header else { throw .badValue(what: "state without a header row") }
        try restoreHeader(header, requestEntries)
        uploadTable.finishRestoring()
        try restoreManifests()
        var table = try shardRows.finish(expectingPackedRows: rules.hasPackedRows)
        for id in entries.keys.sorted() {
            try layerTable.restoreEntries(entries.removeValue(forKey: id) ?? [], of: id) {
                cid, use in
                table.updateUses(of: cid) { $0.append(use) }
            }
        }
        placedShards = PlacedShards(restoring: consume table)
        try restoreDerived()
        forgetChanges()
    }

    private mutating func restoreHeader(
        _ header: CBOR, _ requestEntries: [RequestMemory.Entry]
    ) throws(WireError) {
        let format = header["format"]?.unsignedValue ?? 0
        guard format <= ClusterVersion.newest else {
            throw .newerVersion(what: "state", found: format, newest: UInt64(ClusterVersion.newest))
        }
        var fields = try FieldReader(header, "header row")
        clusterVersion = try fields.takeCount("format")
        guard clusterVersion >= ClusterVersion.first else {
            throw .badValue(what: "header row.format")
        }
        appliedIndex = try fields.take("applied")
        // SQLite has no larger numbers.
        guard appliedIndex.rawValue <= Int64.max else {
            throw .badValue(what: "header row.applied")
        }
        catalog.loadedIndex = appliedIndex
        logTime = try fields.take("time")
        let placementRules = try fields.takeCount("rules")
        guard placementRules <= AllocationRules.newest else {
            throw .newerVersion(
                what: "placement rules", found: UInt64(placementRules),
                newest: UInt64(AllocationRules.newest))
        }
        dropTable.raiseGeneration(to: try fields.takeCount("generation"))
        let limit = try fields.takeCount("requestLimit")
        guard limit >= 1, requestEntries.count <= limit else {
            throw .badValue(what: "header row.requestLimit")
        }
        requests = RequestMemory(
            limit: limit, forgottenThrough: try fields.take("forgottenThrough"),
            entries: requestEntries
        ) { [peers] in peers[$0] != nil }
        catalog.lastID = max(catalog.lastID, try fields.takeSerial("lastID") ?? 0)
        modes = Set(try fields.takeOptional("modes") ?? [])
        try fields.finish()
    }

    private mutating func restoreManifests() throws(WireError) {
        for upload in uploads.values where upload.isOpen {
            try restore(Manifest(opening: upload), of: upload.id)
        }
        for root in roots.values { try restoreLayouts(of: root, isPinned: true) }
        for removed in removedRoots.values {
            try restoreLayouts(of: removed.record, isPinned: false)
        }
        for (layout, index) in indexes {
            guard let policy = manifests[layout]?.policy.forIndex else {
                throw .badValue(what: "index row without a layout")
            }
            try restore(
                Manifest(policy: policy, owner: .layout(layout), isIndex: true), of: index.upload)
        }
    }

    private mutating func restoreLayouts(of root: RootRecord, isPinned: Bool) throws(WireError) {
        for layout in root.layouts where layout.layers.isEmpty {
            let owner = root.manifestOwner(of: layout, isPinned: isPinned)
            var manifest = Manifest(policy: root.options.policy, owner: owner)
            manifest.claimPolicies = root.claimPolicies
            try restore(manifest, of: layout.upload)
        }
    }

    private mutating func restore(_ manifest: Manifest, of id: UploadID) throws(WireError) {
        guard manifests[id] == nil else {
            throw .badValue(what: "root row: an upload with two roots")
        }
        layerTable.create(manifest, as: id)
    }

    private mutating func restoreStacks() throws(WireError) {
        for (id, stack) in stacksOfRows {
            guard !isInUse(id), Set(stack.layers).count == stack.layers.count,
                stack.layers.allSatisfy({
                    layer($0)?.root != nil && manifests[$0]?.reservedNumbers == []
                })
            else { throw .missingField(what: "state", field: "a layer of \(id)") }
            link(stack, as: id)
        }
        catalog.changedAttributes = [:]
        for layer in allLayers {
            if let index = indexes[layer], let policy = manifests[layer]?.combinedPolicy {
                layerTable.setPolicy(policy.forIndex, of: index.upload)
            }
            refreshDerived(ofLayer: layer)
        }
    }

    /// The stacks that the roots, drafts and versions describe.
    var stacksOfRows: [(id: UploadID, stack: LayerStack)] {
        let records =
            roots.values.map { ($0, true) } + removedRoots.values.map { ($0.record, false) }
        let layouts = records.flatMap { root, isPinned in
            root.layouts.compactMap { layout in
                root.stack(of: layout, isPinned: isPinned).map { (layout.upload, $0) }
            }
        }
        let writes = allDrafts.flatMap { draft in
            draft.writes.map { ($0.id, stack(of: $0, in: draft.id)) }
        }
        let attributes = catalog.claims.values.flatMap { attributeStacks(of: $0) }
        return layouts + writes + attributes.map { ($0.id, $0.stack) }
    }

    /// - Throws: When a row refers to one that is not there.
    private mutating func restoreDerived() throws(WireError) {
        updateSites()
        try restoreStacks()
        for root in roots.values { refreshDerived(ofPinned: root) }
        assignGroups(to: shards.numbers)
        let reservedOn = manifests.values.flatMap(\.reservations).flatMap(\.peers)
        let holders = placements.groups { _ in true }.flatMap(\.placement.holders)
        let named = Set(holders).union(drops.keys).union(reservedOn)
        if let stranger = named.sorted().first(where: { peers[$0] == nil }) {
            throw .missingField(what: "state", field: "peer \(stranger)")
        }
    }
}
