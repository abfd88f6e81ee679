import Multiformats
import Pinset
import ShardPlanner

/// Decides how one upload is opened, how its shards are reserved and sealed, and when it commits.
///
/// A driver sends a request, runs the actions in order and, while `isBusy`, sends `done`. After a
/// failed action or a thrown error it skips the remaining actions and calls `abort` or `suspend`.
package struct CommitMachine: Sendable {
    /// The shard that receives the next block.
    package struct OpenShard: Equatable, Sendable {
        package let number: Int
        /// The daemons that serve its holders.
        package let peers: [PeerID]
        /// An earlier session sealed it, so its blocks are only compared.
        package let isSealed: Bool
        /// The file length that the reservation covers.
        package var reservedByteCount: Int
        /// The file length that the reservation covers, once a spool has been requested for it.
        package var writableByteCount = 0
        /// Whether the local file takes space that no reservation covers.
        var needsSpool = false
        /// Whether it ends below the shard size limit if space is scarce.
        var mayEndEarly = false
        /// Whether its streams may be its only copy, if the driver can open all of them.
        package internal(set) var mayOmitSpool = false
        /// For a sealed shard that may have ended early, the number of its blocks.
        var sealedBlockCount: Int?
    }

    /// What the next `done` continues.
    enum Phase: Equatable, Sendable {
        case idle
        case opening
        case reserving(fileByteCount: Int)
        case confirmingCompletion
        case awaitingRedundancy(shardCount: Int, stalledFor: Duration)
        case checkingExpiry(UploadCommit)
    }

    package let plan: Plan
    /// How long a peer is down before its replicas count as lost.
    /// See `PeerSettings.removedDataFactor`.
    private let removedDataFactor: Int
    var phase = Phase.idle
    package internal(set) var openShard: OpenShard?
    /// Closed and reused shards, by number.
    package internal(set) var shards: [CID] = []
    /// Numbers of the shards in delivery, oldest first.
    var deliveries: [Int] = []
    /// The part of the quota that is left for this upload, as of its latest reservation.
    package private(set) var allowance = QuotaAllowance.unlimited
    /// Whether a `JointCommit` proposes the commit.
    var defersCommit = false
    var prepared: PreparedCommit?
    /// The file length that the opening command has tried to reserve.
    var openingReservation: Int?
    /// Space is scarce and the open shard's size is not known, so its reservation grows in small steps.
    var reservesSparingly = false
    /// Whether the command that seals the last shard also tries to complete the upload.
    var attemptsCompletion = false
    /// Whether that attempt has succeeded.
    package private(set) var isCompleted = false

    package init(_ plan: Plan, removedDataFactor: Int = 0) {
        self.removedDataFactor = removedDataFactor
        self.plan = plan
    }

    package var isBusy: Bool { phase != .idle }

    /// - Parameter state: Includes the commands of all earlier actions.
    package mutating func step(
        _ event: Event, in state: PinsetState, at now: LogTime
    ) throws(CommitError) -> [Action] {
        switch event {
        case .open where plan.isSpare:
            openingReservation = state.reservation(plan.upload, number: 0).map(
                fileByteCount(coveredBy:))
            return []
        case .open:
            phase = .opening
            updateAllowance(in: state)
            try checkKnownSize()
            try allowance.check(Charge(recordOf: plan.options))
            try checkRemovedData(in: state)
            return [.register, .perform(opening(in: state))]
        case .beginShard(let storedByteCount, let isReplay, let blockByteCount):
            return try beginShard(
                storedByteCount: storedByteCount, isReplay: isReplay,
                blockByteCount: blockByteCount, in: state)
        case .beginSmallestShard(let blockByteCount):
            return beginSmallestShard(blockByteCount: blockByteCount, in: state)
        case .resume:
            updateAllowance(in: state)
            // This session may choose another kind of layout, and then fail to store its index.
            let discard = state.index(ofLayout: plan.upload).map {
                [Action.perform(.discardIndex(layout: plan.upload, index: $0.upload))]
            }
            // The reservation was released while this peer was down.
            guard let number = openShard?.number,
                state.reservation(plan.upload, number: number)?.peers.isEmpty == true
            else { return discard ?? [] }
            return (discard ?? [])
                + [.perform(.reallocateShard(plan.upload, number: number, excluding: []))]
        case .grow(let fileByteCount):
            try checkQuota(adding: Charge(overheadByteCount: fileByteCount), in: state)
            return grow(to: fileByteCount, isOptional: false, in: state)
        case .growIfAmple(let fileByteCount):
            guard isAmple(forFile: fileByteCount, in: state) else { return [] }
            try checkQuota(adding: Charge(overheadByteCount: fileByteCount), in: state)
            return grow(to: fileByteCount, isOptional: true, in: state)
        case .closeShard(let cid): return try closeShard(cid, in: state)
        case .closeLastShard(let cid, let completion):
            return try closeLastShard(cid, attempting: completion, in: state)
        case .closeLastShardOfEdit(let cid, let content):
            let completion = try completion(of: content, endingWith: cid, in: state)
            return try [.synchronizeClock] + closeLastShard(cid, attempting: completion, in: state)
        case .seal:
            if attemptsCompletion { phase = .confirmingCompletion }
            defer { deliveries = [] }
            return deliveries.map { .awaitDelivery(number: $0) }
        case .reuse(let reused): return try reuse(reused, in: state)
        case .checkQuota:
            try checkQuota(in: state)
            return []
        case .commit(let content) where isCompleted:
            return [.cleanUp(.makeReadable(localReplicas(in: state)))] + recording(content.root)
        case .commit(let content): return try beginCommit(content, in: state)
        case .prepareCommit(let content):
            defersCommit = true
            return try beginCommit(content, in: state)
        case .finish where isCompleted: return []
        case .finish(let command):
            if case .catalog(.writeDraft(let commit, _)) = command {
                try checkShards(absorbing: commit.absorbed, in: state)
            }
            return [.settle(command)] + Self.completion.map(Action.cleanUp)
        case .done: return try proceed(in: state, at: now)
        }
    }

    /// Releases what a completed upload holds on this peer.
    package static let completion: [CleanUp] = [.releaseClaims, .removeStaging, .unregister]

    /// Removes the upload from the state and from the disk.
    package func abort(reason: String) -> [CleanUp] {
        // If the command reaches the log after all, the reconciler aborts the orphan.
        if phase == .opening { return [.unregister] }
        // Staging goes first: on a full disk, the state needs that space to record the abort.
        return [
            .stopWriting, .removeStaging, .recordAbort(reason: reason), .leaveClaims, .unregister,
        ]
    }

    /// Leaves the upload open for a later session.
    package func suspend() -> [CleanUp] { [.stopWriting, .leaveClaims] }

    mutating func updateAllowance(in state: PinsetState) {
        guard let quota = plan.quotaByteCount, let owner = plan.options.owner else { return }
        allowance = QuotaAllowance(
            quotaByteCount: quota, used: state.charge(ofOwner: owner, besides: plan.upload))
    }

    /// With a base or a source, the size does not tell how much of the content is new.
    private func checkKnownSize() throws(CommitError) {
        let options = plan.options
        guard plan.quotaByteCount != nil, options.base == nil, options.sources.isEmpty,
            let byteCount = options.expectedByteCount
        else { return }
        try allowance.admit(byteCount: byteCount, options)
    }

    /// A removal or a commit adds no content, and is how an owner frees space.
    private func checkRemovedData(in state: PinsetState) throws(CommitError) {
        let request = plan.options.request
        guard let quota = plan.quotaByteCount, let owner = plan.options.owner,
            removedDataFactor > 0,
            request?.isRemoval != true, request?.commitsDraft != true
        else { return }
        let allowed = Int(clamping: Int128(quota) * Int128(removedDataFactor))
        let byteCount = state.removedCharge(ofOwner: owner).byteCount
        guard byteCount > allowed else { return }
        throw .removedDataExceeded(byteCount: byteCount, allowedByteCount: allowed)
    }

    /// Checks what the state has of this upload, and what is about to be added to it.
    mutating func checkQuota(
        adding added: Charge = Charge(), in state: PinsetState
    ) throws(CommitError) {
        guard plan.quotaByteCount != nil else { return }
        updateAllowance(in: state)
        try allowance.check(state.charge(ofUpload: plan.upload) + added)
    }

    private mutating func confirmCompletion(in state: PinsetState) throws(CommitError) -> [Action] {
        attemptsCompletion = false
        switch state.upload(plan.upload)?.phase {
        case .open: return []
        case .committed, .completed:
            isCompleted = true
            return Self.completion.map(Action.cleanUp)
        case .aborted, nil: throw .aborted(plan.upload)
        }
    }

    private mutating func proceed(
        in state: PinsetState, at now: LogTime
    ) throws(CommitError) -> [Action] {
        let completed = phase
        phase = .idle
        switch completed {
        case .idle, .opening: return []
        case .reserving(let byteCount): return try startReservedShard(byteCount, in: state)
        case .confirmingCompletion: return try confirmCompletion(in: state)
        case .awaitingRedundancy(let count, let stalled):
            return try awaitRedundancy(previousCount: count, stalledFor: stalled, in: state)
        case .checkingExpiry(let commit): return try publish(commit, in: state, at: now)
        }
    }
}
