import Multiformats
import ShardPlanner

/// Uploads from open to commit.
extension PinsetState {
    /// The most ended uploads, and the most internal ones, that one housekeeping command forgets.
    package static let forgetLimit = 10_000
    /// How long an ended internal upload is remembered, in milliseconds. A busy draft ends hundreds
    /// each second, which would otherwise displace the records that clients query.
    private static let internalUploadMemory: UInt64 = 30_000

    mutating func openUpload(_ id: UploadID, _ options: UploadOptions) throws(Refusal) -> Outcome {
        guard !isTaken(id) else { throw .uploadExists(id) }
        try checkMember(options.coordinator)
        // Indexes and compaction inherit a pin's allocations, which may name a removed peer.
        if !rules.hasClaims || options.purpose == .content {
            for peer in options.policy.userAllocations { try checkMember(peer) }
        }
        if let limit = options.shardLimitByteCount, limit < 1 {
            throw .badArgument("a shard limit of \(limit) bytes makes no sense")
        }
        if case .repair = options.purpose { throw .wrongPurpose(of: id) }
        if let base = options.base, !canBeBase(base) { throw .baseUnavailable(base) }
        try checkSources(options.sources)
        try checkHosts(for: options.policy)
        try checkRequest(of: options)
        if let expected = options.expectedByteCount, expected >= 1 {
            // What compression saves is not known yet.
            try checkRoomForUpload(options.compresses ? min(expected, 1 << 20) : expected, options)
        }
        var owned = options
        owned.owner = options.owner.map(currentOwner)
        insertUpload(id, owned)
        return .done
    }

    /// Whether a new upload cannot have this ID.
    package func isTaken(_ id: UploadID) -> Bool { uploads[id] != nil || isInUse(id) }

    mutating func insertUpload(_ id: UploadID, _ options: UploadOptions) {
        var upload = UploadRecord(
            id: id, options: options, openedAt: logTime, openedIndex: appliedIndex)
        upload.stackedBaseLayers = options.base.flatMap { stacks[$0]?.layers } ?? []
        upload.sourceLayers = options.sources.flatMap(layers(of:))
        uploadTable.open(upload)
        layerTable.create(Manifest(opening: upload), as: id)
    }

    mutating func commitUpload(_ id: UploadID, _ commit: UploadCommit) throws(Refusal) -> Outcome {
        let isReplacement = roots[commit.root] != nil
        try commitAll([RootCommit(upload: id, commit: commit)])
        return .committed(CommittedUpload(root: commit.root, replaced: isReplacement))
    }

    /// Commits uploads with distinct roots and names, or none if one is refused.
    mutating func commitAll(_ commits: [RootCommit]) throws(Refusal) {
        guard rules.hasClaims else {
            var pins: [RootRecord] = []
            for item in commits { pins.append(try resultingPin(item.upload, item.commit)) }
            for (item, pin) in zip(commits, pins) {
                finishCommit(item.upload, item.commit, as: pin)
            }
            return
        }
        // A plan contains the next free IDs, so it is made again after the commits before it.
        for item in commits.dropFirst() { _ = try planCommit(item.upload, item.commit) }
        for item in commits {
            finishCommit(item.upload, item.commit, as: try planCommit(item.upload, item.commit))
        }
    }

    /// Validates a commit and returns the pin that it creates if the root is new.
    func rootRecord(_ id: UploadID, _ commit: UploadCommit) throws(Refusal) -> RootRecord {
        let upload = try openRecord(id, for: .content)
        guard upload.leader == nil else { throw .wrongPurpose(of: id) }
        guard commit.shardCount >= 0, commit.contentByteCount >= 0, commit.liveByteCount ?? 0 >= 0,
            commit.fileCount ?? 0 >= 0
        else {
            throw .badArgument("the counts of a commit are not negative")
        }
        // Without a shard there is no block: only a root that carries its content can do without.
        let sharesLayers = commit.composition?.sharesLayers == true
        guard commit.shardCount >= 1 || commit.root.isIdentity || sharesLayers else {
            throw .badArgument("root \(commit.root) needs at least one shard")
        }
        let content = try completeContent(id, shardCount: commit.shardCount)
        try checkClusterDAG(of: id, commit.clusterDAG)
        let liveByteCount = min(commit.liveByteCount ?? .max, content.payloadByteCount)
        var root = RootRecord(
            root: commit.root, options: upload.options.pinned(at: logTime),
            clusterDAG: commit.clusterDAG, upload: id,
            shardCount: commit.shardCount, blockCount: content.blockCount,
            payloadByteCount: content.payloadByteCount,
            contentByteCount: commit.contentByteCount, pinnedAt: logTime,
            hasOnlyReachableBlocks: commit.intent?.hasOnlyReachableBlocks ?? false,
            liveByteCount: upload.options.reusesShards ? liveByteCount : nil,
            fileCount: commit.fileCount)
        try compose(&root, of: upload, commit)
        return root
    }

    @discardableResult
    mutating func abortUpload(_ id: UploadID, reason: String) throws(Refusal) -> Outcome {
        let upload = try openRecord(id)
        if upload.leader == nil {
            discardUpload(id, reason: reason)
        } else {
            // The sealed shards of a stream belong to its group.
            abandon(upload, reason: reason)
        }
        return .done
    }

    mutating func renewUpload(_ id: UploadID) throws(Refusal) -> Outcome {
        _ = try openRecord(id)
        uploadTable.update(id) { $0.renewals += 1 }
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
        uploadTable.forget(Set(forgotten))
        let outdated = Set(endedUploads.filter(isOutdatedInternal).prefix(Self.forgetLimit))
        uploadTable.forget(outdated)
        forgetDrops()
        return .forgotten(count: forgotten.count + outdated.count)
    }

    func isOutdatedInternal(_ id: UploadID) -> Bool {
        guard rules.hasClaims, let upload = uploads[id], upload.isInternal, let end = upload.endedAt
        else {
            return false
        }
        let age = logTime.millisecondsSinceEpoch - min(logTime, end).millisecondsSinceEpoch
        return age >= Self.internalUploadMemory
    }

    /// The record of an upload that may go on.
    func openRecord(_ id: UploadID) throws(Refusal) -> UploadRecord {
        guard let upload = uploads[id] else { throw .unknownUpload(id) }
        switch upload.coordinatorPhase {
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
        let held = uploadTable.end(
            id, as: phase, at: appliedIndex, ordersByID: rules.ordersEndedUploads)
        effects.changes.endedUploads.insert(id)
        for layer in held where manifests[layer]?.owner == .base && !isInStack(layer) {
            _ = releaseManifest(layer)
        }
        for previous in uploads[id]?.predecessors.reversed() ?? [] {
            discardUpload(previous, reason: uploads[previous]?.lease?.fence?.reason ?? "")
        }
        for stream in streams(of: id) {
            discardUpload(stream.id, reason: "upload \(id), which it had joined, has ended")
        }
    }

    package func checkRoomForUpload(
        _ byteCount: Int, _ options: UploadOptions
    ) throws(Refusal) {
        let access = reserveAccess(of: options)
        var policy = options.policy
        if rules.replicatesSmallShards {
            let form = policy.redundancy.forShard(fileByteCount: byteCount)
            policy = policy.with(form, on: policy.userAllocations)
        }
        do {
            try checkRoom(
                for: byteCount, policy: policy,
                among: capacities.map { $0.including(access) }, rulesVersion: rulesVersion)
        } catch {
            throw Refusal(error)
        }
    }

    /// Checks that exactly the first `shardCount` shards are sealed, and that all are durable.
    func completeContent(
        _ id: UploadID, shardCount: Int, inheriting inherited: Set<CID> = []
    ) throws(Refusal) -> (blockCount: Int, payloadByteCount: Int) {
        guard let manifest = manifests[id] else { throw .unknownUpload(id) }
        let redundancy = manifest.policy.redundancy
        var total = (blockCount: 0, payloadByteCount: 0)
        for number in 0..<shardCount {
            guard number < manifest.entries.count,
                case .sealed(let cid) = manifest.entries[number], let shard = shards[cid]
            else { throw .uploadIncomplete(unsealedNumber: number, shardCount: shardCount) }
            let found = strength(of: shard)
            guard
                redundancy.isDurable(strength: found) || inherited.contains(cid)
                    || mayStayDegraded(shard, in: id)
            else {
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
