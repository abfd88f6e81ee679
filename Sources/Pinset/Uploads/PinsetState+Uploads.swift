import Multiformats
import ShardPlanner

/// Uploads from open to commit.
extension PinsetState {
    /// The most ended uploads one housekeeping command forgets.
    package static let forgetLimit = 10_000

    mutating func openUpload(_ id: UploadID, _ options: UploadOptions) throws(Refusal) -> Outcome {
        guard uploads[id] == nil, manifests[id] == nil else { throw .uploadExists(id) }
        try checkMember(options.coordinator)
        // Indexes and compaction inherit a pin's allocations, which may name a removed peer.
        if clusterVersion < 3 || options.purpose == .content {
            for peer in options.policy.userAllocations { try checkMember(peer) }
        }
        if let limit = options.shardLimitByteCount, limit < 1 {
            throw .badArgument("a shard limit of \(limit) bytes makes no sense")
        }
        if case .repair = options.purpose { throw .wrongPurpose(of: id) }
        if let base = options.base, !canBeBase(base) { throw .baseUnavailable(base) }
        try checkHosts(for: options.policy)
        if let expected = options.expectedByteCount, expected >= 1 {
            try checkRoomForUpload(expected, options.policy)
        }
        insertUpload(id, options)
        return .done
    }

    mutating func insertUpload(_ id: UploadID, _ options: UploadOptions) {
        uploads[id] = UploadRecord(
            id: id, options: options, openedAt: logTime, openedIndex: appliedIndex)
        manifests[id] = Manifest(opening: options)
        openUploads.insert(id)
        dirty.uploads.append(id)
    }

    mutating func commitUpload(_ id: UploadID, _ commit: UploadCommit) throws(Refusal) -> Outcome {
        let pin = try resultingPin(id, commit)
        let isReplacement = roots[commit.root] != nil
        finishCommit(id, commit, as: pin)
        return .committed(CommittedUpload(root: commit.root, replaced: isReplacement))
    }

    /// Validates a commit and combines it with an existing pin of its root.
    func resultingPin(_ id: UploadID, _ commit: UploadCommit) throws(Refusal) -> RootRecord {
        var pin = try rootRecord(id, commit)
        let previous = roots[commit.root]
        if clusterVersion >= 2 {
            pin.addedIndex = appliedIndex
            if let previous { pin = try merging(pin, into: previous, intent: commit.intent) }
            if clusterVersion >= 3, let previous, previous.options.policy != pin.options.policy {
                try checkIsSatisfiable(pin.options.policy)
            }
        } else if let previous {
            // Version 1 replaces everything but a later expiry.
            pin.options.expireAt = UploadOptions.later(
                previous.options.expireAt, pin.options.expireAt)
        }
        return pin
    }

    mutating func finishCommit(_ id: UploadID, _ commit: UploadCommit, as pin: RootRecord) {
        truncate(id, to: commit.shardCount)
        end(id, .committed(root: commit.root, at: logTime))
        store(pin, verified: uploads[id]?.options.base == nil ? id : nil)
        if !pin.uploads.contains(id) { _ = releaseManifest(id) }
    }

    /// Validates a commit and returns the pin that it creates if the root is new.
    func rootRecord(_ id: UploadID, _ commit: UploadCommit) throws(Refusal) -> RootRecord {
        let upload = try openRecord(id, for: .content)
        guard commit.shardCount >= 0, commit.contentByteCount >= 0, commit.liveByteCount ?? 0 >= 0,
            commit.fileCount ?? 0 >= 0
        else {
            throw .badArgument("the counts of a commit are not negative")
        }
        // Without a shard there is no block: only a root that carries its content can do without.
        guard commit.shardCount >= 1 || commit.root.isIdentity else {
            throw .badArgument("root \(commit.root) needs at least one shard")
        }
        let content = try completeContent(id, shardCount: commit.shardCount)
        try checkClusterDAG(of: id, commit.clusterDAG)
        let liveByteCount = min(commit.liveByteCount ?? .max, content.payloadByteCount)
        return RootRecord(
            root: commit.root, options: upload.options.pinned(at: logTime),
            clusterDAG: commit.clusterDAG, upload: id,
            shardCount: commit.shardCount, blockCount: content.blockCount,
            payloadByteCount: content.payloadByteCount,
            contentByteCount: commit.contentByteCount, pinnedAt: logTime,
            hasOnlyReachableBlocks: commit.intent?.hasOnlyReachableBlocks ?? false,
            liveByteCount: upload.options.base == nil ? nil : liveByteCount,
            fileCount: commit.fileCount)
    }

    @discardableResult
    mutating func abortUpload(_ id: UploadID, reason: String) throws(Refusal) -> Outcome {
        _ = try openRecord(id)
        _ = releaseManifest(id)
        end(id, .aborted(reason: reason, at: logTime))
        return .done
    }

    mutating func renewUpload(_ id: UploadID) throws(Refusal) -> Outcome {
        _ = try openRecord(id)
        uploads[id]?.renewals += 1
        dirty.uploads.append(id)
        return .done
    }

    mutating func expireUpload(_ id: UploadID, renewals: Int) throws(Refusal) -> Outcome {
        let upload = try openRecord(id)
        guard upload.renewals == renewals else {
            throw .uploadRenewed(id, renewals: upload.renewals)
        }
        return try abortUpload(id, reason: "expired: not renewed in time")
    }

    mutating func forgetEndedUploads(endedBefore time: LogTime) -> Outcome {
        let forgotten = endedUploads.prefix(Self.forgetLimit).prefix { id in
            (uploads[id]?.endedAt).map { $0 < time } ?? true
        }
        for id in forgotten {
            uploads[id] = nil
            dirty.uploads.append(id)
        }
        endedUploads.removeFirst(forgotten.count)
        forgetDrops()
        return .forgotten(count: forgotten.count)
    }

    /// The record of an upload that may go on.
    func openRecord(_ id: UploadID) throws(Refusal) -> UploadRecord {
        guard let upload = uploads[id] else { throw .unknownUpload(id) }
        switch upload.phase {
        case .open: return upload
        case .committed, .completed: throw .uploadEnded(id, committed: true)
        case .aborted: throw .uploadEnded(id, committed: false)
        }
    }

    func openRecord(_ id: UploadID, for purpose: UploadPurpose) throws(Refusal) -> UploadRecord {
        let upload = try openRecord(id)
        guard upload.options.purpose == purpose else { throw .wrongPurpose(of: id) }
        return upload
    }

    mutating func end(_ id: UploadID, _ phase: UploadRecord.Phase) {
        uploads[id]?.phase = phase
        uploads[id]?.endedIndex = appliedIndex
        openUploads.remove(id)
        endedUploads.append(id)
        dirty.uploads.append(id)
        effects.changes.endedUploads.insert(id)
        if let base = uploads[id]?.options.base, manifests[base]?.owner == .base {
            _ = releaseManifest(base)
        }
    }

    private func checkRoomForUpload(
        _ byteCount: Int, _ policy: AllocationPolicy
    ) throws(Refusal) {
        do {
            try checkRoom(for: byteCount, policy: policy, among: capacities)
        } catch {
            throw Refusal(error)
        }
    }

    /// Checks that exactly the first `shardCount` shards are sealed, and that all are durable.
    func completeContent(
        _ id: UploadID, shardCount: Int
    ) throws(Refusal) -> (blockCount: Int, payloadByteCount: Int) {
        guard let manifest = manifests[id] else { throw .unknownUpload(id) }
        let redundancy = manifest.policy.redundancy
        var total = (blockCount: 0, payloadByteCount: 0)
        for number in 0..<shardCount {
            guard number < manifest.entries.count,
                case .sealed(let cid) = manifest.entries[number], let shard = shards[cid]
            else { throw .uploadIncomplete(unsealedNumber: number, shardCount: shardCount) }
            let found = strength(of: shard)
            guard redundancy.isDurable(strength: found) else {
                throw .tooFewCopies(
                    number: number, found: found, required: redundancy.requiredStrength)
            }
            total.blockCount.addClamping(shard.description.blockCount)
            total.payloadByteCount.addClamping(shard.description.payloadByteCount)
        }
        guard manifest.sealedCount == shardCount else {
            throw .tooManyShards(sealed: manifest.sealedCount, shardCount: shardCount)
        }
        return total
    }

    func checkClusterDAG(of id: UploadID, _ given: CID) throws(Refusal) {
        let computed: CID
        do {
            computed = try ListNode.root(of: shardCIDs(ofUpload: id))
        } catch {
            throw .badArgument("\(error)")
        }
        guard computed == given else {
            throw .clusterDAGDiffers(computed: computed, given: given)
        }
    }
}

extension Int {
    /// Adds a number from 0 up; a sum that does not fit becomes the largest number.
    mutating func addClamping(_ other: Int) {
        let (sum, overflows) = addingReportingOverflow(other)
        self = overflows ? .max : sum
    }
}

extension Refusal {
    static func wrongPurpose(of upload: UploadID) -> Refusal {
        .badArgument("the command does not apply to the purpose of upload \(upload)")
    }

    init(_ error: AllocationError) {
        switch error {
        case .tooFewPeersWithRoom(let shortfall): self = .noSpace(shortfall)
        case .tooLittleRoom(let needed, let copies, let free):
            self = .tooLittleRoom(neededByteCount: needed, copies: copies, freeByteCount: free)
        }
    }
}
