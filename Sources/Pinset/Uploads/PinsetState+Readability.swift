import Multiformats
import ShardPlanner

/// A shard of an open upload that cannot be read now.
package struct UnreadableShard: Equatable, Sendable {
    package let number: Int
    /// Otherwise disks have failed, and it would stay unreadable if every peer were up.
    package let isOnlyOffline: Bool
    /// The temporary draft that the upload commits. No retry can send its content again.
    package var temporaryDraft: String?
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
        guard let upload = uploads[id] else { return nil }
        // The commit itself refuses a listed shard whose files are all corrupt.
        let listed = down.isEmpty ? [] : acknowledgedShards(of: upload)
        let unlisted = acknowledgedLayers(of: upload, sharesLayers)
            .flatMap { lostShards(ofLayout: $0, without: down).sorted() }.compactMap { shards[$0] }
        let failed = failedDisks
        var offline: UnreadableShard?
        for (number, shard) in (listed + unlisted).enumerated() {
            guard strength(of: shard, offline: down) == 0 else { continue }
            guard strength(of: shard, offline: failed) > 0 else {
                let draft = draft(writtenWith: upload.options)
                let isCommit = upload.options.request?.commitsDraft == true
                return UnreadableShard(
                    number: number, isOnlyOffline: false,
                    temporaryDraft: isCommit && draft?.isTemporary == true ? draft?.id.name : nil)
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

    /// Whether a block in this shard can stand in for bytes that a client has sent.
    package func isReadable(shard cid: CID) -> Bool {
        guard let shard = shards[cid] else { return false }
        let holders = files(of: shard).flatMap(\.copies).map(\.peer)
        return strength(of: shard, offline: Set(holders.filter { peers[$0]?.isUp != true })) > 0
    }

    /// The shards with the content that the client has supplied, and may delete after a success.
    private func acknowledgedShards(of upload: UploadRecord) -> [ShardRecord] {
        let listed = shards(ofUpload: upload.id)
        guard passesOnStoredShards(upload.options) else { return listed }
        return listed.filter { $0.uses.allSatisfy { openUploads.contains($0.upload) } }
    }

    /// The layers with further content of the client, whose shards the upload does not list.
    private func acknowledgedLayers(of upload: UploadRecord, _ sharesLayers: Bool) -> [UploadID] {
        let options = upload.options
        guard passesOnStoredShards(options) else { return sharesLayers ? upload.baseLayers : [] }
        if options.request?.commitsDraft == true {
            // The writes to a temporary draft or an import's are acknowledged only by its commit.
            guard let draft = draft(writtenWith: options), draft.isTemporary || draft.id.isImport
            else { return [] }
            return draft.writes.flatMap(\.layers)
        }
        // Besides its payload, an attempt holds the layers with the blocks that the payload omits.
        guard options.request?.conflictCount != nil else { return [] }
        return options.sources.filter { !openUploads.contains($0) }
    }

    /// The attempt of an edit, a commit, a move and a copy pass stored shards on as they are, so that
    /// damaged data can still be committed and removed. Whatever a payload takes from its base is the
    /// client's content, and so are the parts of a multipart upload for the write that joins them.
    private func passesOnStoredShards(_ options: UploadOptions) -> Bool {
        // Earlier cluster versions do not mark edits.
        guard rules.marksEdits else { return true }
        guard let request = options.request else { return false }
        if request.commitsDraft || request.conflictCount != nil { return true }
        let joinsParts = options.sources.contains { stacks[$0]?.draft?.isInternal == true }
        let copiesSources = options.base == nil && !options.sources.isEmpty && !joinsParts
        return (request.isEdit || request.draft != nil) && copiesSources
    }
}
