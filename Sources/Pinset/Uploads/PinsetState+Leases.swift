import Multiformats
import ShardPlanner

/// Uploads that wait for their coordinator, or for another peer to continue them (RFC 0040).
extension PinsetState {
    mutating func perform(_ command: LeaseCommand) throws(Refusal) -> Outcome {
        switch command {
        case .open(let id, let options, let seconds):
            try open(id, options, leaseSeconds: seconds)
        case .join(let id, let options, let leader): try join(id, options, leader: leader)
        case .grant(let id, let seconds):
            let upload = try openRecord(id, for: .content)
            guard upload.options.sources.isEmpty else { throw .wrongPurpose(of: id) }
            if upload.lease == nil { grantLease(to: id, seconds: seconds) }
        case .releaseReservations(let id):
            _ = try leasedRecord(id)
            releaseReservations(of: id)
        case .fence(let id, let reason): abandon(try leasedRecord(id), reason: reason)
        case .discard(let id, let reason, let since):
            guard let upload = uploads[id] else { throw .unknownUpload(id) }
            if !upload.isFenced { _ = try openRecord(id) }
            guard upload.successor == nil else { throw .uploadEnded(id, committed: false) }
            if since == nil || since == waitingSince(upload) { discardUpload(id, reason: reason) }
        case .releaseShards(let id, let cids): try release(Set(cids), ofGroup: id)
        case .noteNodes(let id): try noteNodes(inStream: id)
        }
        return .done
    }

    // MARK: Queries

    /// When a resumable upload lost its coordinator; `nil` while it has one, or has a successor.
    package func waitingSince(_ upload: UploadRecord) -> LogTime? {
        guard upload.isOpen, let lease = upload.lease else { return nil }
        if let fence = lease.fence { return fence.successor == nil ? fence.at : nil }
        guard case .down(let since) = peers[upload.options.coordinator]?.status else { return nil }
        return since
    }

    /// By ID.
    package var waitingUploads: [UploadRecord] {
        openUploads.compactMap { uploads[$0] }.filter { waitingSince($0) != nil }
            .sorted { $0.id < $1.id }
    }

    /// Whether an upload can be transferring data.
    package func isProgressing(_ upload: UploadRecord) -> Bool {
        upload.isWritable && waitingSince(upload) == nil
    }

    /// The shards that an open upload, its predecessors and its streams have written.
    package func writtenShards(of id: UploadID) -> [CID?] {
        guard let upload = uploads[id], upload.isOpen, upload.lease != nil else { return [] }
        return writers(of: id).flatMap(ownShards(of:))
    }

    /// The shards that one open upload has written, with `nil` for an unsealed one. Positions are
    /// stable: the list only grows, unsealed shards become sealed, and released ones become `nil`.
    ///
    /// Reused shards are left out, because they can hold blocks that the client may not read.
    package func ownShards(of id: UploadID) -> [CID?] {
        guard openUploads.contains(id), let entries = manifests[id]?.entries else { return [] }
        return entries.prefix(uploads[id]?.lease?.firstReusedNumber ?? .max).map(\.shard)
    }

    /// Whether a shard is readable and has no corrupt file.
    package func isReusable(shard cid: CID, offline: Set<PeerID>) -> Bool {
        shards[cid].map { isReusable($0, offline: offline) } ?? false
    }

    /// Whether an upload has reserved space on any holder.
    package func holdsReservations(_ id: UploadID) -> Bool {
        reservations(of: id).contains { !$0.peers.isEmpty }
    }

    // MARK: Changes

    /// Fences an upload that has something to continue, and aborts any other.
    mutating func abandon(_ upload: UploadRecord, reason: String) {
        let hasShards = writers(of: upload.id).contains { manifests[$0]?.sealedCount ?? 0 > 0 }
        guard upload.lease != nil, hasShards else {
            return discardUpload(upload.id, reason: reason)
        }
        fence(upload.id, UploadLease.Fence(reason: reason, at: logTime))
    }

    /// Aborts an upload unless it has ended.
    mutating func discardUpload(_ id: UploadID, reason: String) {
        guard uploads[id]?.isOpen == true else { return }
        _ = releaseManifest(id)
        end(id, .aborted(reason: reason, at: logTime))
    }

    private mutating func open(_ id: UploadID, _ given: UploadOptions, leaseSeconds: Int)
        throws(Refusal)
    {
        guard given.purpose == .content, given.sources.count <= 1 else {
            throw .wrongPurpose(of: id)
        }
        var options = given
        if let previous = given.sources.first {
            try checkContinuable(previous, by: given.owner)
            options.sources = writers(of: previous)
        }
        _ = try openUpload(id, options)
        grantLease(to: id, seconds: leaseSeconds)
        let reason = "it was continued as upload \(id)"
        for previous in options.sources {
            fence(previous, UploadLease.Fence(reason: reason, at: logTime, successor: id))
        }
    }

    private mutating func release(_ cids: Set<CID>, ofGroup id: UploadID) throws(Refusal) {
        try checkContinuable(id, by: uploads[id]?.options.owner)
        for writer in writers(of: id) {
            // A writer could otherwise resume, or commit, with a shard that is gone.
            if uploads[writer]?.isWritable == true {
                fence(
                    writer, UploadLease.Fence(reason: "its client has released shards", at: logTime)
                )
            }
            vacate(cids, in: writer)
        }
    }

    private func checkContinuable(_ id: UploadID, by owner: String?) throws(Refusal) {
        guard let upload = uploads[id], upload.lease != nil, upload.leader == nil,
            upload.options.owner.map(currentOwner) == owner.map(currentOwner)
        else { throw .unknownUpload(id) }
        if !upload.isFenced || upload.successor != nil { _ = try openRecord(id) }
    }

    private func leasedRecord(_ id: UploadID) throws(Refusal) -> UploadRecord {
        let upload = try openRecord(id)
        guard upload.lease != nil else { throw .wrongPurpose(of: id) }
        return upload
    }

    mutating func grantLease(to id: UploadID, seconds: Int) {
        guard let upload = uploads[id], let manifest = manifests[id] else { return }
        var lease = UploadLease(seconds: seconds)
        // An upload of an earlier cluster version did not record where its reused shards begin.
        let held = Set(upload.heldLayers)
        lease.firstReusedNumber = manifest.entries.indices.first { number in
            manifest.entries[number].shard.map(uses(of:))?.contains { held.contains($0.upload) }
                == true
        }
        uploadTable.update(id) { $0.lease = lease }
        assign(id, to: .upload(wantsRepair: true), manifest.policy)
    }

    private mutating func fence(_ id: UploadID, _ fence: UploadLease.Fence) {
        releaseReservations(of: id)
        uploadTable.update(id) { $0.lease?.fence = fence }
        // The holders delete its unsealed files, as they do when an upload ends.
        effects.changes.endedUploads.insert(id)
    }

    /// A reservation without peers keeps its size and its allocation version.
    private mutating func releaseReservations(of id: UploadID) {
        for var reservation in reservations(of: id) where !reservation.peers.isEmpty {
            holderTable.release(reservation)
            (reservation.peers, reservation.fragmentNumbers) = ([], [])
            setReservation(id, reservation.decision.shardNumber, reservation)
        }
    }
}
