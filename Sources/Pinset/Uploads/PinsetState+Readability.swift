import Multiformats
import ShardPlanner

/// A shard of an open upload that cannot be read now.
package struct UnreadableShard: Equatable, Sendable {
    package let number: Int
    /// Otherwise disks have failed, and it would stay unreadable if every peer were up.
    package let isOnlyOffline: Bool
}

extension PinsetState {
    /// The disks that their peers have reported as failed.
    package var failedDisks: Set<PeerID> {
        let failed = peers.values.filter { $0.disk?.fault.map { $0.kind != .starting } ?? false }
        return Set(failed.map(\.peer))
    }

    /// Why the content of an open upload must not be acknowledged now. Prefers a failed shard.
    ///
    /// - Parameter sharesLayers: Whether its version lists the layers of its base.
    package func unreadableShard(ofUpload id: UploadID, sharesLayers: Bool = false)
        -> UnreadableShard?
    {
        let down = downPeers
        guard !down.isEmpty, let upload = uploads[id] else { return nil }
        let failed = failedDisks
        var offline: UnreadableShard?
        for (number, shard) in acknowledgedShards(of: upload, sharesLayers).enumerated() {
            guard strength(of: shard, offline: down) == 0 else { continue }
            guard strength(of: shard, offline: failed) > 0 else {
                return UnreadableShard(number: number, isOnlyOffline: false)
            }
            offline = offline ?? UnreadableShard(number: number, isOnlyOffline: true)
        }
        return offline
    }

    /// Whether the version or draft that a committed upload has written can be read without these
    /// holders. The writes of a draft may have been committed since.
    package func isResultReadable(of upload: UploadRecord, without holders: Set<PeerID>) -> Bool {
        guard case .committed(let committed, _) = upload.phase else { return true }
        var cid: CID? = committed
        if upload.result == nil, upload.options.request?.draft != nil {
            if let draft = draft(writtenWith: upload.options) {
                return lostShards(of: draft, without: holders).isEmpty
            }
            cid = dataset(writtenWith: upload.options).flatMap { version(.latest, of: $0.id) }?.root
        }
        return cid.flatMap { roots[$0] }.map {
            lostShards(ofLayout: $0.upload, without: holders).isEmpty
        } ?? true
    }

    /// The shards with the content that the client has supplied, and may delete after a success.
    private func acknowledgedShards(of upload: UploadRecord, _ sharesLayers: Bool) -> [ShardRecord]
    {
        let listed = shards(ofUpload: upload.id)
        guard mayReuseUnreadableShards(upload.options) else {
            return listed + (sharesLayers ? upload.baseLayers.flatMap { shards(ofUpload: $0) } : [])
        }
        let new = listed.filter { $0.uses.allSatisfy { openUploads.contains($0.upload) } }
        // The writes to the draft of an import are acknowledged only by its commit.
        guard upload.options.request?.commitsDraft == true,
            let draft = draft(writtenWith: upload.options), draft.id.isImport
        else { return new }
        return new + draft.writes.flatMap(\.layers).flatMap { shards(ofUpload: $0) }
    }

    /// An edit passes stored shards on as they are, so that damaged data can still be committed and
    /// removed. The parts of a multipart upload are the new content of the write that joins them.
    private func mayReuseUnreadableShards(_ options: UploadOptions) -> Bool {
        // Earlier cluster versions do not mark edits.
        guard clusterVersion >= 4 else { return true }
        guard let request = options.request else { return false }
        let joinsParts = options.sources.contains { stacks[$0]?.draft?.isInternal == true }
        return request.commitsDraft || (request.isEdit || request.draft != nil) && !joinsParts
    }
}
