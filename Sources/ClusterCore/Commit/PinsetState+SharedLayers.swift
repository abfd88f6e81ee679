import Pinset
import ShardPlanner

extension PinsetState {
    /// Whether a new version is a stack on the layers of its base, instead of a flat layout
    /// (RFC 0025).
    ///
    /// - Parameters:
    ///   - keptByteCount: The bytes of the base's blocks that the version links to, or an estimate.
    ///   - hasUnreachableBlocks: The version's CAR has blocks that its root does not reach.
    package func sharesLayers(
        of base: UploadID, with options: UploadOptions, keptByteCount: Int,
        hasUnreachableBlocks: Bool = false
    ) -> Bool {
        guard !hasUnreachableBlocks, mayShareLayers(of: base, with: options),
            let byteCount = liveByteCount(ofLayout: base)
        else { return false }
        return keptByteCount >= (byteCount + 1) / 2
    }

    /// Whether the layer of an upload that borrows no shard is stored with an index.
    ///
    /// The layer of a new version has its root. With one replica and no index, the loss of that
    /// peer would hide every file of the version.
    ///
    /// - Parameter isStacked: The layer is the top of a stack, so its readers know it.
    package func needsIndex(
        shardCount: Int, blockCount: Int, options: UploadOptions, isStacked: Bool = false
    ) -> Bool {
        let policy = options.policy
        if shardCount > 0, options.base != nil, policy.replicationMax == 1, holders.count > 1 {
            return true
        }
        return isStacked || writesToDraft(options)
            ? Self.isTooLargeToScan(shardCount: shardCount, blockCount: blockCount)
            : Self.needsIndex(shardCount: shardCount, blockCount: blockCount, policy: policy)
    }

    private func writesToDraft(_ options: UploadOptions) -> Bool {
        if let request = options.request { return request.draft != nil && !request.commitsDraft }
        return options.purpose == .compaction && options.sources.first.flatMap(holder)?.draft != nil
    }

    /// The bytes that the root of a pinned or restorable layout needs; an estimate for a stack.
    package func liveByteCount(ofLayout id: UploadID) -> Int? {
        savedPin(using: id)?.record.layouts.first { $0.upload == id }.map {
            $0.liveByteCount ?? $0.payloadByteCount
        }
    }
}
