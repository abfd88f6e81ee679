import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Checks a sealed upload against the cluster and an existing pin, and makes its root visible.
extension CommitMachine {
    mutating func beginCommit(
        _ content: Content, in state: PinsetState
    ) throws(CommitError) -> [Action] {
        precondition(openShard == nil && deliveries.isEmpty, "a commit follows `seal`")
        // Other uploads may have used the quota since the last shard began.
        try checkQuota(in: state)
        return prepareExpiryCheck(try commit(of: content, in: shards))
    }

    /// The commit of an edit whose last shard is about to be sealed.
    ///
    /// - Returns: `nil` if it needs the checks of `publish`.
    func completion(of content: Content, endingWith last: CID, in state: PinsetState)
        throws(CommitError) -> FinalSeal.Completion?
    {
        guard let composition = content.composition, composition.absorbed.isEmpty, !expires
        else { return nil }
        try checkShards(absorbing: [], sharesLayers: composition.sharesLayers, in: state)
        let commit = try commit(of: content, in: shards + [last])
        return .commit(RootCommit(upload: plan.upload, commit: commit))
    }

    private func commit(of content: Content, in shards: [CID]) throws(CommitError) -> UploadCommit {
        var commit = UploadCommit(
            root: content.root, clusterDAG: try clusterDAG(of: shards).root,
            shardCount: shards.count,
            contentByteCount: content.contentByteCount)
        commit.intent = plan.intent
        commit.intent?.hasOnlyReachableBlocks = !content.hasUnreachableBlocks
        commit.composition = content.composition
        commit.attributes = content.attributes
        if plan.options.base != nil || !plan.options.sources.isEmpty {
            commit.liveByteCount = content.storedByteCount + content.reusedByteCount
        }
        commit.fileCount = content.fileCount
        commit.keyedUpload = content.keyedUpload
        return commit
    }

    mutating func publish(
        _ commit: UploadCommit, in state: PinsetState, at now: LogTime
    ) throws(CommitError) -> [Action] {
        try checkShards(
            absorbing: commit.composition?.absorbed ?? [],
            sharesLayers: commit.composition?.sharesLayers == true, in: state)
        let options = plan.options.pinned(at: now)
        try state.checkExpiry(adding: commit.root, with: plan.options, at: now)
        let sealed = sealedShards(in: state)
        var actions: [Action] = []
        // An upload that has ended gets no record. The refusal of its commit gives the reason.
        // A composed commit depends on its base and may be refused, so its record follows it.
        let isComposed = commit.composition != nil
        if !isComposed, state.upload(plan.upload)?.isWritable == true, sealed.count == shards.count
        {
            let record = RootRecordFile(
                upload: plan.upload, options: options, commit: commit,
                clusterNodes: try clusterDAG(of: shards).nodes, shards: sealed)
            actions.append(.writeRootRecord(record))
        }
        let steps: [CleanUp] = [.makeReadable(localReplicas(in: state))] + Self.completion
        if defersCommit {
            let root = RootCommit(upload: plan.upload, commit: commit)
            prepared = PreparedCommit(root: root, cleanUp: steps)
            return actions
        }
        actions += [.settle(.commitUpload(plan.upload, commit))] + steps.map(Action.cleanUp)
        return actions + recording(commit.root)
    }

    func recording(_ root: CID) -> [Action] { plan.defersRecord ? [] : [.requireRecord(root)] }

    func localReplicas(in state: PinsetState) -> [ShardCopyID] {
        sealedShards(in: state).map {
            ShardCopyID(shard: $0.description.cid, generation: $0.generation)
        }
    }

    private func sealedShards(in state: PinsetState) -> [RootRecordFile.Shard] {
        state.shards(ofUpload: plan.upload).map { shard in
            let generation = shard.copy(on: plan.options.coordinator)?.generation ?? 0
            return RootRecordFile.Shard(shard.description, generation: generation)
        }
    }

    private var expires: Bool { plan.options.expireAt != nil || plan.options.lifetime != nil }

    private mutating func prepareExpiryCheck(_ commit: UploadCommit) -> [Action] {
        phase = .checkingExpiry(commit)
        return expires ? [.synchronizeClock, .catchUp] : [.synchronizeClock]
    }

    /// Precedes every command that acknowledges content: the commit of a root and a draft's write.
    func checkShards(
        absorbing absorbed: [SealedUpload], sharesLayers: Bool = false, in state: PinsetState
    ) throws(CommitError) {
        for payload in absorbed {
            if let shard = state.unreadableShard(ofUpload: payload.upload) {
                throw .unreadable(shard)
            }
        }
        if let shard = state.unreadableShard(ofUpload: plan.upload, sharesLayers: sharesLayers) {
            throw .unreadable(shard)
        }
    }

    private func clusterDAG(of shards: [CID]) throws(CommitError) -> (
        root: CID, nodes: [ListNodeBlock]
    ) {
        let builder = ListNodeBuilder()
        do {
            let leaves = try shards.compactMap { try builder.append($0) }
            let list = builder.finish()
            return (list.root, leaves + list.blocks)
        } catch {
            throw .tooManyShards(count: shards.count)
        }
    }
}
