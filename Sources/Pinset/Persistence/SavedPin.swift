import Multiformats
import ShardPlanner

/// A pinned or restorable root, as saved outside the state for recovery.
package struct SavedPin: Equatable, Sendable {
    package var record: RootRecord
    /// When the shards of a removed root are deleted; `nil` for a pinned root.
    package var removedUntil: LogTime?
    /// Set in a `SequencedPin` from cluster version 3 on.
    package var catalog: SavedCatalog?

    package init(_ record: RootRecord, removedUntil: LogTime? = nil) {
        self.record = record
        self.removedUntil = removedUntil
    }

    /// The pin that an upload creates for a root that is not pinned yet.
    package init(
        upload: UploadID, options: UploadOptions, commit: UploadCommit,
        shards: [ShardDescription], at time: LogTime
    ) {
        record = RootRecord(
            root: commit.root, options: options.pinned(at: time), clusterDAG: commit.clusterDAG,
            upload: upload, shardCount: shards.count,
            blockCount: shards.reduce(into: 0) { $0.addClamping($1.blockCount) },
            payloadByteCount: shards.reduce(into: 0) { $0.addClamping($1.payloadByteCount) },
            contentByteCount: commit.contentByteCount, pinnedAt: time)
    }

    /// Keeps the later of the two expiries.
    package mutating func extendLifetime(to other: SavedPin) {
        record.options.expireAt = UploadOptions.later(
            record.options.expireAt, other.record.options.expireAt)
    }
}

/// A pin as of one position in the log.
package struct SequencedPin: Equatable, Sendable {
    package var pin: SavedPin
    package var sequence: LogIndex
    /// The cluster time at that position.
    package var time: LogTime
    /// One for each dataset whose newest version is among the claims of `pin`.
    package var draftBounds: [DraftBounds]

    package init(_ pin: SavedPin, in state: PinsetState) {
        self.pin = pin
        let claims = state.rules.hasClaims ? state.recordedClaims(on: pin.record.root) : nil
        self.pin.catalog = claims?.catalog
        sequence = state.appliedIndex
        time = state.logTime
        draftBounds = claims?.draftBounds ?? []
    }

    package var encoded: [UInt8] {
        var fields = FieldWriter()
        fields.put("sequence", sequence)
        fields.put("time", time)
        fields.put("removedUntil", optional: pin.removedUntil)
        fields.put("row", bytes: pin.record.rowValue.encoded)
        fields.put("catalog", optional: pin.catalog)
        fields.put("drafts", nonEmpty: draftBounds)
        return fields.wire.encoded
    }

    package init(decoding bytes: [UInt8], root: CID) throws(WireError) {
        var fields = try FieldReader(try Wire.decode(bytes), "saved pin")
        sequence = try fields.take("sequence")
        time = try fields.take("time")
        draftBounds = try fields.takeOptional("drafts") ?? []
        let end: LogTime? = try fields.takeOptional("removedUntil")
        let row = try Wire.decode(try fields.takeBytes("row"))
        pin = SavedPin(try RootRecord(root, rowValue: row), removedUntil: end)
        pin.catalog = try fields.takeOptional("catalog")
        guard pin.catalog?.describes(root) != false else { throw .badValue(what: "saved catalog") }
        try fields.finish()
    }
}

extension PinsetState {
    /// All pinned roots, then all restorable ones.
    package var savedPins: [SavedPin] {
        allRoots.map { SavedPin($0) }
            + allRemovedRoots.map { SavedPin($0.record, removedUntil: $0.end) }
    }

    /// The pin that uses the shards of a committed upload.
    package func savedPin(using upload: UploadID) -> SavedPin? {
        guard let cid = root(ofLayout: upload) else { return nil }
        if let pinned = roots[cid], pinned.uploads.contains(upload) { return SavedPin(pinned) }
        let removed = removals(of: cid).compactMap { removedRoots[$0] }.first {
            $0.record.uploads.contains(upload)
        }
        return removed.map { SavedPin($0.record, removedUntil: $0.end) }
    }

    /// The uploads whose shards a root uses, whether it is pinned or restorable.
    package func contentUploads(of cid: CID) -> [UploadID] {
        let removed = removals(of: cid).compactMap { removedRoots[$0] }
        return (root(cid)?.uploads ?? []) + removed.flatMap(\.record.uploads).sorted()
    }
}
