import Multiformats
import ShardPlanner

/// The state as rows: what a command changed, and all of it.
extension PinsetState {
    /// What changed since the last call, in order of table and key. The owner saves it in one
    /// transaction before it tells anyone an outcome.
    package mutating func drainChanges() -> [RowChange] {
        defer { forgetChanges() }
        placedShards.pack()
        noteChangedFacts()
        var changes: [RowChange] = []
        for table in StateTable.inRowOrder {
            visitRows(of: table, changedOnly: true) {
                changes.append($0)
                return true
            }
        }
        return changes
    }

    mutating func forgetChanges() {
        dirty = DirtyRows()
        holderTable.forgetChanges()
        uploadTable.forgetChanges()
        layerTable.forgetChanges()
        rootTable.forgetChanges()
        dropTable.forgetChanges()
        placedShards.forgetChanges()
        accessTable.forgetChanges()
        catalog.forgetChanges()
        imports.forgetChanges()
    }

    /// Hands every row to `body`, in order of table and key, without building them all first.
    package func forEachRow<E: Error>(_ body: (StateRow) throws(E) -> Void) throws(E) {
        guard shards.isPacked else {
            var packed = self
            packed.placedShards.pack()
            return try packed.forEachRow(body)
        }
        for table in StateTable.inRowOrder {
            var failure: E?
            visitRows(of: table, changedOnly: false) { change in
                guard case .upsert(let row) = change else { return true }
                do throws(E) { try body(row) } catch { failure = error }
                return failure == nil
            }
            if let failure { throw failure }
        }
    }

    /// SHA-256 over all rows in order: equal states, equal digests, in every process.
    package func digest() -> [UInt8] {
        var digest = RowDigest()
        forEachRow { digest.add($0) }
        return digest.value
    }

    /// - Parameter body: Returns whether to continue.
    private func visitRows(of table: StateTable, changedOnly: Bool, _ body: (RowChange) -> Bool) {
        withoutActuallyEscaping(body) {
            visitRows(RowVisitor(table: table, changedOnly: changedOnly, body: $0))
        }
    }

    private func visitRows(_ rows: RowVisitor) {
        switch rows.table {
        case .header:
            if dirty.header || !rows.changedOnly { _ = rows.body(.upsert(headerRow)) }
        case .peer: holderTable.visit(rows)
        case .upload: uploadTable.visit(rows)
        case .uploadShard: layerTable.visitEntries(rows)
        case .shard: placedShards.visitShards(rows, hasPackedRows: rules.hasPackedRows)
        case .root: rootTable.visitPinned(rows)
        case .drop: dropTable.visit(rows)
        case .request:
            rows.visit(requests.entries.map(\.logIndex), changed: dirty.requests, RowKey.request) {
                requests.entry(at: $0)?.rowValue
            }
        case .removedRoot: rootTable.visitRemoved(rows)
        case .token: accessTable.visitTokens(rows)
        case .detached: layerTable.visitDetached(rows)
        case .index: layerTable.visitIndexes(rows)
        case .claim:
            rows.visit(catalog.claims.keys.sorted(), changed: catalog.dirtyClaims, RowKey.claim) {
                catalog.claims[$0]?.wire
            }
        case .dataset:
            let changed = catalog.dirtyDatasets
            rows.visit(Array(catalog.datasets.keys), changed: changed, RowKey.dataset) {
                catalog.datasets[$0]?.wire
            }
        case .owner: accessTable.visitOwners(rows)
        case .draft:
            rows.visit(allDrafts.map(\.id), changed: catalog.dirtyDrafts, RowKey.draft) {
                draft($0)?.wire
            }
        case .holder: if rules.hasPackedRows { placedShards.visitHolders(rows) }
        case .importJob: imports.visit(rows)
        case .recovery:
            let changed: [DatasetID?] = (dirty.recoveries ? recoveryRowKeys : []) + dirty.draftEnds
            rows.visit(recoveryRowKeys, changed: changed, RowKey.recovery, recoveryRow)
        }
    }

    private var headerRow: StateRow {
        var fields = FieldWriter()
        fields.put("format", clusterVersion)
        fields.put("applied", appliedIndex)
        fields.put("time", logTime)
        fields.put("rules", rulesVersion)
        fields.put("generation", lastGeneration)
        fields.put("requestLimit", requests.limit)
        fields.put("forgottenThrough", requests.forgottenThrough)
        // Absent from what programs wrote that knew of none.
        fields.put(
            "modes", optional: modes.isEmpty ? nil : modes.sorted { $0.rawValue < $1.rawValue })
        fields.put("lastID", optional: catalog.lastID == 0 ? nil : catalog.lastID)
        return StateRow(table: .header, key: RowKey.header, value: fields.wire.encoded)
    }
}
