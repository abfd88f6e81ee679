import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Decides which pins a rebuilt state has, given the root records and an optional backup.
struct PinRecovery {
    /// The shard lists, by upload.
    private(set) var files: [UploadID: RootRecordFile] = [:]
    /// Roots whose expiry or restore period had elapsed and was discarded.
    private(set) var elapsed: Set<CID> = []
    private var pinned: [CID: SavedPin] = [:]
    private var removed: [SavedPin] = []
    private var usedUploads: Set<UploadID> = []
    private let present: Set<CID>

    /// Removed roots come first.
    var pins: [SavedPin] { removed + pinned.values.sorted { $0.record.root < $1.record.root } }

    /// - Parameter present: The shards on disk.
    init(
        records: [StoredRootRecord], backup: PinsetState?, peer: PeerID, present: Set<CID>,
        at time: LogTime
    ) throws {
        self.present = present
        for record in records { files[record.file.upload] = record.file }
        var sequenced = records.compactMap(\.file.sequenced)
        if let backup { sequenced += try adopt(backup, peer: peer) }
        for saved in sequenced.sorted(by: { $0.sequence > $1.sequence }) { add(saved.pin) }
        for record in records.sorted(by: { $0.writtenAt > $1.writtenAt })
        where record.file.sequenced == nil && !usedUploads.contains(record.file.upload) {
            let upload = record.file.upload
            // The backup shows that this record was waiting to be deleted.
            if let backup, backup.upload(upload)?.isOpen == false, !backup.hasContent(of: upload) {
                continue
            }
            addUnsequenced(record.file.initialPin(at: min(record.writtenAt, time)))
        }
        preferCompleteLayouts()
        discardDeadlines(elapsedAt: time)
    }

    /// Returns the backup's pins, except those that were changed or deleted after it was taken.
    private mutating func adopt(_ backup: PinsetState, peer: PeerID) throws -> [SequencedPin] {
        // Compared by time, because a rebuild since the backup may have lowered the log index.
        let changed = Set(
            files.values.compactMap(\.sequenced).filter { $0.time > backup.logTime }
                .map(\.pin.record.root))
        let unrecorded = present.subtracting(files.values.flatMap(\.shards).map(\.description.cid))
        func survives(_ upload: UploadID) -> Bool {
            files.isEmpty || files[upload] != nil
                || backup.shards(ofUpload: upload).contains {
                    unrecorded.contains($0.description.cid)
                }
        }
        let kept = backup.savedPins.filter { $0.record.uploads.contains(where: survives) }
        for upload in kept.flatMap(\.record.uploads) where files[upload] == nil {
            files[upload] = try RootRecordFile(upload, in: backup, on: peer)
        }
        return kept.filter { !changed.contains($0.record.root) }.map {
            SequencedPin($0, in: backup)
        }
    }

    /// Accepts a pin unless a newer one has superseded it.
    private mutating func add(_ saved: SavedPin) {
        var pin = saved
        let layouts = ([pin.record.layout] + pin.record.retained).filter { files[$0.upload] != nil }
        guard let current = layouts.first, usedUploads.isDisjoint(with: pin.record.uploads),
            pin.removedUntil != nil || pinned[pin.record.root] == nil
        else { return }
        pin.record.layout = current
        pin.record.retained = Array(layouts.dropFirst())
        usedUploads.formUnion(pin.record.uploads)
        if pin.removedUntil == nil { pinned[pin.record.root] = pin } else { removed.append(pin) }
    }

    /// Such a record precedes its commit, which may have failed, so it never weakens a pin.
    private mutating func addUnsequenced(_ added: SavedPin) {
        guard var pin = pinned[added.record.root] else { return add(added) }
        pin.extendLifetime(to: added)
        if !isComplete(pin.record.upload), isComplete(added.record.upload) {
            pin.record.layout = added.record.layout
        }
        pinned[added.record.root] = pin
    }

    /// Replaces layouts that lack shards with a complete one of the same root. The newest record may
    /// come from a restored state, or name shards that had no redundancy yet.
    private mutating func preferCompleteLayouts() {
        var spare: [CID: ShardLayout] = [:]
        for (upload, file) in files.sorted(by: { $0.key < $1.key })
        where !usedUploads.contains(upload) && isComplete(upload) {
            guard
                let layout = file.sequenced?.pin.record.layouts.first(where: { $0.upload == upload }
                )
            else { continue }
            // One with unreachable blocks has everything that the others have.
            if spare[file.commit.root]?.hasOnlyReachableBlocks != false {
                spare[file.commit.root] = layout
            }
        }
        func repaired(_ saved: SavedPin) -> SavedPin {
            var pin = saved
            var complete = pin.record.layouts.filter { isComplete($0.upload) }
            let damaged = pin.record.layouts.filter { !isComplete($0.upload) }
            if complete.isEmpty, let layout = spare.removeValue(forKey: pin.record.root) {
                complete = [layout]
            }
            guard let current = complete.first else { return saved }
            pin.record.layout = current
            // The loss of unreachable blocks is still reported.
            pin.record.retained =
                complete.dropFirst() + damaged.filter { !$0.hasOnlyReachableBlocks }
            return pin
        }
        let (allPinned, allRemoved) = (pinned.mapValues(repaired), removed.map(repaired))
        (pinned, removed) = (allPinned, allRemoved)
    }

    private func isComplete(_ upload: UploadID) -> Bool {
        files[upload]?.shards.allSatisfy { present.contains($0.description.cid) } ?? false
    }

    /// The lost state may have extended a deadline, and restoring it would delete the data at the
    /// next start.
    private mutating func discardDeadlines(elapsedAt time: LogTime) {
        func hasElapsed(_ deadline: LogTime?) -> Bool { deadline.map { $0 <= time } ?? false }
        for pin in removed where hasElapsed(pin.removedUntil) && pinned[pin.record.root] == nil {
            pinned[pin.record.root] = SavedPin(pin.record)
            elapsed.insert(pin.record.root)
        }
        removed.removeAll { hasElapsed($0.removedUntil) }
        for (root, pin) in pinned where hasElapsed(pin.record.options.expireAt) {
            pinned[root]?.record.options.expireAt = nil
            elapsed.insert(root)
        }
    }
}
