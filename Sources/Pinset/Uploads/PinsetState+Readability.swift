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
    package func unreadableShard(ofUpload id: UploadID) -> UnreadableShard? {
        let down = downPeers
        guard !down.isEmpty, let options = uploads[id]?.options else { return nil }
        let isEdit = mayReuseUnreadableShards(options)
        let failed = failedDisks
        var offline: UnreadableShard?
        for (number, shard) in shards(ofUpload: id).enumerated() {
            guard strength(of: shard, offline: down) == 0 else { continue }
            if isEdit, shard.uses.contains(where: { !openUploads.contains($0.upload) }) { continue }
            guard strength(of: shard, offline: failed) > 0 else {
                return UnreadableShard(number: number, isOnlyOffline: false)
            }
            offline = offline ?? UnreadableShard(number: number, isOnlyOffline: true)
        }
        return offline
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
