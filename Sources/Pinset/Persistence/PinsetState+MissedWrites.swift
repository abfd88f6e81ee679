import Multiformats
import ShardPlanner

/// The shards of a layer or a flat layout, as its root record lists them.
package struct RecordedLayer: Sendable {
    let id: UploadID
    /// The root in the header of its index.
    let root: CID
    let shards: [ShardDescription]
    let lastFiles: [ShardFiles]
    package var index: RecordedIndex?
    package var lastIndexFiles: [ShardFiles] = []

    package init(_ id: UploadID, root: CID, shards: [ShardDescription], lastFiles: [ShardFiles]) {
        self.id = id
        self.root = root
        self.shards = shards
        self.lastFiles = lastFiles
    }

    fileprivate func files(ofShard number: Int) -> ShardFiles? {
        let position = number - (shards.count - lastFiles.count)
        return position >= 0 ? lastFiles[position] : nil
    }
}

/// Adds what later commands of the same log have written to a state that never received them. None
/// of this goes through the log.
extension PinsetState {
    package func hasCommittedLayer(_ id: UploadID) -> Bool {
        layer(id) != nil && uploads[id]?.isOpen != true
    }

    /// Whether the state has this layer, or can learn where all of its shards are.
    package func canInstall(_ layer: RecordedLayer) -> Bool {
        if hasCommittedLayer(layer.id) { return true }
        return uploads[layer.id]?.isOpen != false
            && layer.shards.indices.allSatisfy {
                shards[layer.shards[$0].cid] != nil || layer.files(ofShard: $0) != nil
            }
    }

    /// Continues at a later position in the log. No claim is deleted. Discard the state after an error.
    ///
    /// - Parameters:
    ///   - records: Replace the state's records of their roots.
    ///   - drafts: Replace all drafts of the datasets in `saved`.
    ///   - layers: Those that the records and drafts list, and that the state has not committed.
    package mutating func advance(
        to index: LogIndex, at time: LogTime, records: [RootRecord], saved: SavedCatalog,
        drafts: [Draft], layers: [RecordedLayer]
    ) throws(Refusal) {
        (appliedIndex, logTime, releaseBudget) = (index, max(logTime, time), .max)
        for layer in layers { try enter(layer) }
        let untagged = try merge(saved)
        // New roots and drafts may list the layers that the others release.
        let (known, new) = (
            records.filter { storedRoot($0.root) != nil },
            records.filter { storedRoot($0.root) == nil }
        )
        for record in new + known { replaceRoot(with: record) }
        for draft in drafts { save(draft) }
        let kept = Set(drafts.map(\.id))
        for var draft in saved.datasets.flatMap({ self.drafts(of: $0.id) })
        where !kept.contains(draft.id) {
            draft.writes = []
            save(draft)
        }
        for layer in layers.sorted(by: { $0.id < $1.id }) { commit(layer) }
        settle(saved.claims + untagged)
        for layer in layers { try installIndex(of: layer) }
        regroup()
        _ = effects.drain()
    }

    /// Seals the shards that an upload lacks, after opening it if that was missed too.
    private mutating func enter(_ layer: RecordedLayer) throws(Refusal) {
        if uploads[layer.id] == nil {
            guard let coordinator = members.first?.peer else { throw .unknownUpload(layer.id) }
            var options = UploadOptions(
                name: "", policy: .replicas(upTo: 1, on: []), shardLimitByteCount: nil,
                coordinator: coordinator)
            options.purpose = .compaction
            insertUpload(layer.id, options)
        }
        for (number, shard) in layer.shards.enumerated() {
            if number < manifests[layer.id]?.entries.count ?? 0 {
                guard case .reserved(let reservation) = manifests[layer.id]?.entries[number] else {
                    continue
                }
                holderTable.release(reservation)
            }
            let files = layer.files(ofShard: number).map { found($0, of: shard) } ?? FoundShard()
            for receipt in files.receipts { dropTable.raiseGeneration(to: receipt.generation) }
            try install(shard, found: files, in: layer.id, number: number)
        }
        guard shardCIDs(ofUpload: layer.id) == layer.shards.map(\.cid) else {
            throw .badArgument("upload \(layer.id) has other shards than its root record")
        }
        truncate(layer.id, to: layer.shards.count)
    }

    private mutating func commit(_ layer: RecordedLayer) {
        let isContent = uploads[layer.id]?.options.purpose == .content
        end(
            layer.id,
            isContent ? .committed(root: layer.root, at: logTime) : .completed(at: logTime))
        guard manifests[layer.id]?.root == nil else { return }
        layerTable.setIndexRoot(layer.root, of: layer.id)
        _ = releaseManifest(layer.id)
    }

    /// A file whose location the record omits has no replica, until a disk reports it.
    private mutating func installIndex(of layer: RecordedLayer) throws(Refusal) {
        guard let index = layer.index, indexes[layer.id] == nil, hasCommittedLayer(layer.id) else {
            return
        }
        let located = zip(layer.lastIndexFiles, index.files.suffix(layer.lastIndexFiles.count))
        let unlocated = repeatElement(
            FoundShard(), count: index.files.count - layer.lastIndexFiles.count)
        try install(index, of: layer.id, found: unlocated + located.map { found($0, of: $1) })
    }

    private mutating func replaceRoot(with record: RootRecord) {
        let previous = storedRoot(record.root)?.uploads ?? []
        updateRoot(record.root, to: record)
        for id in previous where storedRoot(record.root)?.uploads.contains(id) != true {
            _ = releaseManifest(id)
        }
    }

    /// A dataset keeps its name and owner, because the records of its other versions may be absent.
    ///
    /// - Returns: The other claims that have lost a tag.
    private mutating func merge(_ saved: SavedCatalog) throws(Refusal) -> [Claim] {
        let lastID = catalog.lastID
        for owner in saved.owners where self.owner(owner.id) == nil { accessTable.save(owner) }
        for var dataset in saved.datasets {
            if let known = self.dataset(dataset.id), known.createdAt == dataset.createdAt {
                (dataset.name, dataset.owner) = (known.name, known.owner)
            } else if dataset.id.rawValue <= lastID
                || self.dataset(named: dataset.name, owner: dataset.owner) != nil
            {
                throw .badArgument(
                    "the state has another dataset in the place of '\(dataset.name)'")
            }
            catalog.save(dataset)
        }
        var untagged: [Claim] = []
        for var claim in saved.claims {
            guard
                self.claim(claim.id).map({ $0.root == claim.root }) ?? (claim.id.rawValue > lastID)
            else {
                throw .badArgument("the state has another pin in the place of \(claim.reference)")
            }
            if let dataset = dataset(of: claim) {
                (claim.options.name, claim.options.owner) = (dataset.name, dataset.owner)
                for tag in claim.version?.tags ?? [] {
                    guard var other = version(.tag(tag), of: dataset.id) else { continue }
                    other.version?.tags.removeAll { $0 == tag }
                    catalog.save(other)
                    untagged.append(other)
                }
            }
            catalog.save(claim)
            catalog.lastID = max(catalog.lastID, claim.rank)
        }
        return untagged
    }
}
