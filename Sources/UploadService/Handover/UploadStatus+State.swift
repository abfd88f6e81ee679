import IngestAPI
import Pinset
import ShardPlanner

extension UploadStatus {
    /// What every peer knows about an upload. Only its coordinator can add the offset.
    package init(_ record: UploadRecord, in state: PinsetState) {
        let progress = state.writers(of: record.id).compactMap(state.progress(of:))
        self.init(
            id: record.id.description, state: .open, name: record.options.name,
            coordinator: record.options.coordinator.description,
            opened: WallTime(milliseconds: record.openedAt.millisecondsSinceEpoch),
            length: record.options.expectedByteCount.map(UInt64.init),
            shardsSealed: progress.reduce(0) { $0 + $1.sealedCount },
            reservedBytes: UInt64(progress.reduce(0) { $0 + $1.reservedByteCount }))
        owner = record.options.owner
        datasetID = record.options.request?.dataset?.rawValue
        content = Content(of: record, in: state)
        continuedBy = record.successor?.description
        let writable = state.streams(of: record.id).filter(\.isWritable)
        if !writable.isEmpty { streams = writable.map(\.id.description) }
        if record.isOpen {
            sealedBytes = UInt64(progress.reduce(0) { $0 + $1.sealedPayloadByteCount })
        }
        if let since = state.waitingSince(record)?.millisecondsSinceEpoch, let lease = record.lease
        {
            let end = WallTime(milliseconds: since + min(UInt64(lease.seconds), 1 << 32) * 1000)
            waiting = Wait(
                since: WallTime(milliseconds: since), until: end,
                note: note(until: end, isFenced: record.isFenced))
        }
        isPinned = record.result.map { state.claim($0.claim)?.isLive == true }
        switch record.coordinatorPhase {
        case .open: break
        case .completed: self.state = .committed
        case .committed(let root, _): (self.state, self.root) = (.committed, root.description)
        case .aborted(let reason, _):
            (self.state, error) = (.aborted, ErrorDocument(.uploadNotFound, reason))
        }
    }

    private func note(until end: WallTime, isFenced: Bool) -> String {
        let subject =
            "upload \(id)" + (name.isEmpty ? "" : " of '\(name)'")
            + (owner.map { " (owner \($0))" } ?? "")
        return "\(subject) \(isFenced ? "has lost" : "waits for") its coordinator, and keeps "
            + "\(ByteCountText.text(Int(clamping: sealedBytes ?? 0))) until "
            + "\(WallTime(seconds: end.seconds)); to continue it, "
            + (isFenced ? "" : "start that server or ")
            + "rerun the same `ingest-cli add` or `put` through another server (other clients cannot "
            + "change the server); to release it, run `ingest-cli uploads abort \(id)`"
    }
}

extension UploadStatus.Content {
    /// `nil` unless the upload is committed.
    package init?(of upload: UploadRecord, in state: PinsetState) {
        guard case .committed = upload.phase else { return nil }
        if state.isResultReadable(of: upload, without: state.downPeers) {
            self = .readable
        } else {
            self = state.isResultReadable(of: upload, without: state.failedDisks) ? .offline : .lost
        }
    }
}
