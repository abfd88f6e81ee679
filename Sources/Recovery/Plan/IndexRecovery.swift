import DatasetIndex
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Gives the layers of a rebuilt state their indexes (RFC 0018).
///
/// An index has the only copy of the directories once their shard is lost, and deriving one reads
/// the whole layer.
struct IndexRecovery {
    /// By layer, the best first.
    private var recorded: [UploadID: [RecordedIndex]] = [:]
    private let assembled: [Key32: [AssembledIndex]]
    private let layers: [UploadID]

    /// - Parameter parts: The index files that their holder's records do not list.
    init(records: [RootRecordFile], parts: [IndexPart]) {
        assembled = Dictionary(grouping: AssembledIndex.all(from: parts), by: \.root)
        layers = Set(records.map(\.upload)).sorted()
        let ordered = records.filter { !$0.shards.isEmpty && $0.time != nil }.sorted {
            ($0.sequence.epoch, $1.sequence) < ($1.sequence.epoch, $0.sequence)
        }
        var firstEpochs: [UploadID: Int] = [:]
        for record in ordered {
            let first = firstEpochs[record.upload] ?? record.sequence.epoch
            firstEpochs[record.upload] = first
            guard var index = record.index else { continue }
            // A later epoch may have derived it without knowing all versions that use the layer.
            let isKnown = recorded[record.upload]?.contains { $0.files == index.files } == true
            if record.sequence.epoch > first { index.isUnchecked = true }
            if !isKnown { recorded[record.upload, default: []].append(index) }
        }
    }

    /// - Parameter expectsLateDisks: An index without any file is attached too, so that a disk
    ///   which turns up later can add its files.
    func attach(in state: inout PinsetState, from inventory: DiskInventory, expectsLateDisks: Bool)
        throws
    {
        func share(of index: RecordedIndex) -> Double {
            Double(index.files.count { inventory.strengths[$0.cid] != nil })
                / Double(index.files.count)
        }
        for layer in layers where state.hasCommittedLayer(layer) {
            let candidates = (recorded[layer] ?? []) + matches(for: layer, in: state)
            guard let best = candidates.map(share).max(), best > 0 || expectsLateDisks,
                let index = candidates.first(where: { share(of: $0) == best })
            else { continue }
            try state.install(index, of: layer, found: index.files.map(inventory.files(of:)))
        }
    }

    /// The indexes whose first file has the root and the shards of a layer, the best first.
    private func matches(for layer: UploadID, in state: PinsetState) -> [RecordedIndex] {
        guard let root = state.layer(layer)?.root, let all = assembled[root.multihashKey32] else {
            return []
        }
        let shards = Set(state.shardCIDs(ofUpload: layer))
        let flat = state.savedPin(using: layer)?.record.layouts.first { $0.upload == layer }
        // A larger index of the same shards also lists blocks that the root does not reach.
        var found = all.filter { $0.shards == shards }.sorted { $0.entryCount > $1.entryCount }
        if flat?.hasOnlyReachableBlocks == true { found.reverse() }
        return found.map {
            RecordedIndex(files: $0.parts.map(ShardDescription.init), isUnchecked: true)
        }
    }
}
