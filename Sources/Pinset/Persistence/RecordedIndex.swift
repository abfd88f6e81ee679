import Multiformats
import ShardPlanner

/// The index of a layer, as its root record lists it or a recovery has found it (RFC 0018).
package struct RecordedIndex: Equatable, Sendable {
    /// In the order of their pages.
    package let files: [ShardDescription]
    /// See `IndexRecord.isUnchecked`.
    package var isUnchecked: Bool

    package init(files: [ShardDescription], isUnchecked: Bool) {
        self.files = files
        self.isUnchecked = isUnchecked
    }
}

extension PinsetState {
    package func recordedIndex(of layer: UploadID) -> RecordedIndex? {
        indexes[layer].map {
            RecordedIndex(
                files: shards(ofUpload: $0.upload).map(\.description), isUnchecked: $0.isUnchecked)
        }
    }

    /// The locations of the last files of a layer's index.
    package func lastIndexFiles(of layer: UploadID) -> [ShardFiles] {
        indexes[layer].map { lastShardFiles(of: $0.upload) } ?? []
    }

    /// Attaches an index to a committed layer, with its files where they are. This does not go
    /// through the log.
    ///
    /// - Parameter found: One for each file.
    package mutating func install(_ index: RecordedIndex, of layer: UploadID, found: [FoundShard])
        throws(Refusal)
    {
        guard let first = index.files.first?.cid.multihashKey32, let peer = members.first?.peer,
            let policy = manifests[layer]?.combinedPolicy.forIndex
        else { throw .unknownUpload(layer) }
        // Derived, so that equal disks give equal states.
        let id = UploadID(high: layer.high ^ first.word0, low: layer.low ^ first.word1)
        guard !knows(id) else { throw .badArgument("layer \(layer) has had this index before") }
        var options = UploadOptions(
            name: "", policy: policy, shardLimitByteCount: nil, coordinator: peer)
        options.purpose = .index
        insertUpload(id, options)
        for (file, copies) in zip(index.files, found) {
            for receipt in copies.receipts { dropTable.raiseGeneration(to: receipt.generation) }
            try install(file, found: copies, in: id)
        }
        let descriptor = index.isUnchecked ? IndexRecord.uncheckedDescriptor : []
        replaceIndex(of: layer, with: IndexRecord(upload: id, descriptor: descriptor), policy)
        regroup()
    }
}
