import Multiformats
import ShardPlanner

/// One write of a draft, as saved outside the state for recovery.
package struct SavedWrite: Equatable, Sendable {
    /// Has only this write.
    package var draft: Draft
    package var dataset: Dataset
    package var owner: OwnerRecord?

    package var write: DraftWrite { draft.writes[0] }
}

/// A layer that is not a flat layout, or the draft write of its upload, as of one position in the log.
package struct SequencedLayer: Equatable, Sendable {
    /// The root in the header of the layer's index.
    package var root: CID
    /// False if only the write remains.
    package var hasShards: Bool
    package var write: SavedWrite?
    package var sequence: LogIndex
    /// The cluster time at that position.
    package var time: LogTime

    /// `nil` if the state has neither such a layer nor such a write.
    package init?(_ id: UploadID, in state: PinsetState) {
        hasShards = state.keepsLayer(id)
        write = state.savedWrite(id.stackID)
        guard let root = hasShards ? state.layer(id)?.root : write?.write.run else { return nil }
        self.root = root
        sequence = state.appliedIndex
        time = state.logTime
    }

    package var encoded: [UInt8] {
        var fields = FieldWriter()
        fields.put("sequence", sequence)
        fields.put("time", time)
        fields.put("hasShards", hasShards)
        fields.put("write", optional: write)
        return fields.wire.encoded
    }

    package init(decoding bytes: [UInt8], root: CID) throws(WireError) {
        var fields = try FieldReader(try Wire.decode(bytes), "saved layer")
        self.root = root
        sequence = try fields.take("sequence")
        time = try fields.take("time")
        hasShards = try fields.take("hasShards")
        write = try fields.takeOptional("write")
        try fields.finish()
    }
}

/// Where the drafts of a dataset began when its newest version was saved. Earlier writes had been
/// committed or discarded.
package struct DraftBounds: Equatable, Sendable {
    struct Start: Codable, Hashable, Sendable {
        var name: String
        var sequence: Int
    }

    package let dataset: DatasetID
    let starts: [Start]

    init(of dataset: DatasetID, in state: PinsetState) {
        self.dataset = dataset
        starts = state.drafts(of: dataset).map {
            Start(name: $0.id.name, sequence: $0.writes[0].firstSequence)
        }
    }

    /// Whether a write that is older than these bounds was still in its draft.
    package func includes(_ saved: SavedWrite) -> Bool {
        includes(saved.write, of: saved.draft.id)
    }

    func includes(_ write: DraftWrite, of draft: DraftID) -> Bool {
        start(of: draft.name).map { $0 <= write.sequence } ?? false
    }

    /// The first sequence in a draft; `nil` if it did not exist.
    package func start(of draft: String) -> Int? {
        starts.first { $0.name == draft }?.sequence
    }
}

extension DraftWrite {
    /// The root record that has this write: that of its upload's layer, so that one file has both.
    package var recordID: UploadID { id.stackID }

    /// The log indexes of the writes that were merged into this one.
    package var sequences: ClosedRange<Int> { min(firstSequence, sequence)...sequence }
}

extension PinsetState {
    /// Whether every peer keeps a root record with this ID.
    package func needsRecord(_ id: UploadID) -> Bool {
        hasContent(of: id) || keepsLayer(id) || stacks[id.stackID]?.draft != nil
            || claim(recordedAs: id) != nil
    }

    /// Whether a root record with this ID stems from this state, as far as that is remembered.
    package func knowsRecord(_ id: UploadID) -> Bool {
        knows(id) || knows(id.stackID) || ClaimID(record: id)?.rawValue ?? .max <= catalog.lastID
    }

    /// Whether only stacks, or open uploads that may become one, keep a layer.
    package func keepsLayer(_ id: UploadID) -> Bool {
        manifests[id]?.owner == .base && manifests[id]?.indexRoot != nil
    }

    /// The root records of all stacks and draft writes.
    package var stackRecordIDs: [UploadID] {
        stacks.map { $0.value.draft == nil ? $0.key : $0.key.stackID }.sorted()
    }

    fileprivate func savedWrite(_ id: UploadID) -> SavedWrite? {
        guard var draft = stacks[id]?.draft.flatMap(draft), let dataset = dataset(draft.id.dataset),
            let write = draft.writes.last(where: { $0.id == id })
        else { return nil }
        draft.writes = [write]
        return SavedWrite(
            draft: draft, dataset: dataset, owner: dataset.owner.flatMap { owner($0) })
    }
}

extension SavedWrite: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("draft", draft)
        fields.put("dataset", dataset)
        fields.put("owner", optional: owner)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "saved write")
        draft = try fields.take("draft")
        dataset = try fields.take("dataset")
        owner = try fields.takeOptional("owner")
        try fields.finish()
        guard draft.writes.count == 1, draft.id.dataset == dataset.id, !write.layers.isEmpty else {
            throw .badValue(what: "saved write")
        }
    }
}

extension DraftBounds: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("dataset", dataset)
        fields.put("names", starts.map(\.name))
        fields.put("starts", starts.map(\.sequence))
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "draft bounds")
        dataset = try fields.take("dataset")
        let names: [String] = try fields.take("names")
        let sequences: [Int] = try fields.take("starts")
        try fields.finish()
        guard names.count == sequences.count else { throw .badValue(what: "draft bounds") }
        starts = zip(names, sequences).map { Start(name: $0, sequence: $1) }
    }
}
