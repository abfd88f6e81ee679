import Multiformats
import ShardPlanner

/// What peers propose and the log orders. On the wire each has a number of its own that is never
/// used again for another one; see `Command+Wire.swift`.
package enum Command: Equatable, Sendable {
    // Members

    /// Makes a peer a member, or changes what a member says of itself.
    case joinPeer(PeerJoin)
    /// Sets the bytes a peer lends. It may become over-committed by this, never by a reservation.
    case setCapacity(PeerID, byteCount: Int)
    case setPeerStatus(PeerID, PeerStatus)
    /// No new shards for a peer.
    case drainPeer(PeerID)
    case undrainPeer(PeerID)
    /// Ends a membership. Refused while the peer holds shards, unless their loss is accepted.
    /// `acceptingWeaker` waives only the `ReleaseGuard`.
    case forgetPeer(PeerID, acceptingLoss: Bool, acceptingWeaker: Bool = false)

    /// Suspends the grace period of members or, with `nil`, resumes it.
    case setMaintenance([PeerID], until: LogTime?)
    /// Ends a member's maintenance, unless its end has changed.
    case expireMaintenance(PeerID, until: LogTime)
    /// Excludes a member from voting, or allows it again.
    case setDemoted(PeerID, Bool)
    /// Records a member's step in a rotation of the cluster secret, or with `nil` its end.
    case setRotation(PeerID, RotationState?)

    /// Adds, changes or removes a disk of a member.
    indirect case disk(DiskCommand)

    // Uploads

    case openUpload(UploadID, UploadOptions)
    /// Chooses peers for the upload's next shard and promises it `byteCount` file bytes on each.
    case reserveShard(UploadID, number: Int, byteCount: Int)
    /// Raises the promise to `byteCount` in all, on every chosen peer or on none.
    case extendReservation(UploadID, number: Int, byteCount: Int)
    /// Replaces peers that failed to take a shard.
    case reallocateShard(UploadID, number: Int, excluding: [PeerID])
    /// The shard is on the disks that the receipts name.
    case sealShard(UploadID, number: Int, ShardDescription, receipts: [Receipt])
    /// The shard's fragments are on the disks that the receipts name.
    case sealFragments(UploadID, number: Int, CodedShard)
    /// Makes shards of the upload's base its shards `from`, `from + 1` and so on.
    case reuseShards(UploadID, from: Int, shards: [CID])
    /// Makes the root visible, all at once.
    case commitUpload(UploadID, UploadCommit)
    /// Commits several uploads, or none if any of them is refused.
    case commitUploads([RootCommit])
    /// Gives up an upload and all it reserved or sealed.
    case abortUpload(UploadID, reason: String)
    case renewUpload(UploadID)
    /// Aborts an upload that nobody renewed since `renewals` was read.
    case expireUpload(UploadID, renewals: Int)
    /// Opens, fences or discards a resumable upload.
    indirect case lease(LeaseCommand)
    /// Drops what is remembered of uploads that ended before a log time.
    case forgetEndedUploads(endedBefore: LogTime)

    // Roots

    /// Ends a root and drops the shards that nobody else needs.
    case unpin(CID)
    /// Unpins the roots that expire at or before a log time, and drops what was removed until then.
    case expirePins(at: LogTime)
    /// Ends a root and keeps its shards until a log time, so that it can come back.
    case removeRoot(CID, until: LogTime)
    /// Brings back a root that was removed.
    case restoreRoot(CID)
    /// Changes the options of a pin in place.
    case updatePin(CID, PinChange, by: PinCaller)
    /// Addresses claims, datasets and owners by their IDs, where the commands above take a root.
    indirect case catalog(CatalogCommand)
    /// Releases the earlier shard layouts of a root that its current layout has made redundant.
    case releaseReplacedLayouts(CID)
    /// The shards of a root's current layout have been read, so it may replace the earlier ones.
    case confirmLayout(CID, layout: UploadID)
    /// Releases the next slice of the shard references of deleted layouts.
    case releaseShards
    /// Replaces layouts with their compacted successors, which no longer use the `retiring` shards.
    case switchLayouts([LayoutSwitch], retiring: [CID])
    /// Completes an index upload and makes it the index of a layout or of an open upload.
    case attachIndex(UploadID, layout: UploadID, shardCount: Int, descriptor: [UInt8])
    /// Deletes the index of a layout, unless it has been replaced.
    case discardIndex(layout: UploadID, index: UploadID)

    // Repair

    /// Opens an upload and reserves its shard 0 for new files of an existing shard.
    case beginRepair(UploadID, RepairRequest)
    /// Records the new replica or fragment and completes the upload.
    case finishRepair(UploadID, receipts: [Receipt])
    /// Completes a conversion: drops every form of a shard but one, where `nil` means replicas.
    case retireForms(CID, keeping: FragmentCode?)

    // Copies

    /// A peer no longer has the copies of a shard that were dropped up to `generation`.
    case confirmDropped(PeerID, shard: CID, generation: Int)
    /// A peer has found its copy of a shard damaged or gone: it counts no more, and stays until a new one takes its
    /// place or `dropDamaged` ends it.
    case markDamaged(PeerID, shard: CID, generation: Int)
    /// A peer has read such a copy whole: the disk is back, or somebody has restored the file.
    case markWhole(PeerID, shard: CID, generation: Int)
    /// Another holder has read its own copy whole: the damaged one of a peer is of no more use.
    case dropDamaged(PeerID, shard: CID, generation: Int)
    /// Another holder has read its own copy whole: the shard has more copies than it wants, and this is to go.
    case dropSurplus(PeerID, shard: CID, generation: Int)

    // The cluster

    case setMode(ClusterMode, isOn: Bool)
    /// Makes a token good on all peers.
    case addToken(TokenRecord)
    /// Takes it back.
    case removeToken(digest: [UInt8])
    /// Raises the cluster version, provided that `members` (ascending) are still all the members.
    case activateVersion(Int, members: [PeerID])
    /// Moves the cluster time back after a fast clock advanced it.
    case resetTime(to: LogTime)
    /// Undoes the corrections of `resetTime` whose original date is later than this and has passed.
    case restoreDates(after: LogTime)

    // The audit trail

    /// Applies a command, and names those who proposed it in its audit entries.
    indirect case attributed(Command, by: [AuditActor])
    /// Records that an operator ends the pending recoveries, and undoes `renewRecovery`.
    case noteRecoveryFinish
}

/// What an operator turns on and off for all peers.
package enum ClusterMode: Int, CaseIterable, Sendable {
    /// Nothing is added or removed; what is under way goes on, and so does repair.
    case readOnly = 1
    /// Copies move from full peers to empty ones.
    case balancing = 2
}
