import Multiformats

/// The decision that shard files may be deleted. `ShardStore` deletes none without it, and only
/// `ReconcileWorkflow` issues one, so the conditions for a deletion are in one place.
package struct DeletionPermit: Sendable {
    package enum Files: Sendable {
        /// A file that the state does not list, unless it has been claimed since `lastClaim`.
        case unlisted(ShardCopyID, lastClaim: UInt64)
        /// A file of a previous process, unless it is claimed.
        case unknown(ShardCopyID)
        /// The files of a shard from before one of its drops.
        case dropped(CID, generation: Int, ignoringReadsOf: Set<CID>)
    }

    let files: Files

    package init(_ files: Files) { self.files = files }
}

extension ShardStore {
    /// - Parameter whenGone: Called when the space of dropped files is free.
    /// - Returns: False if a drop must wait for a claim or a read.
    @discardableResult
    package func remove(_ permit: DeletionPermit, whenGone: @escaping @Sendable () -> Void = {})
        throws -> Bool
    {
        switch permit.files {
        case .unlisted(let copy, let lastClaim): try removeUnheld(copy, lastClaim: lastClaim)
        case .unknown(let copy): try removeUnknown(copy)
        case .dropped(let shard, let generation, let roots):
            return try removeCopies(
                of: shard, droppedAs: generation, besidesReadsOf: roots, whenGone: whenGone)
        }
        return true
    }
}
