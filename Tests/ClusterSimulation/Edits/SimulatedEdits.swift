import ClusterCore
import Multiformats
import Pinset
import ShardPlanner

/// Performs the attempts that `EditMachine` decides, for direct edits and draft commits.
final class SimulatedEdits: Adapter {
    unowned let daemon: SimulatedDaemon

    init(_ daemon: SimulatedDaemon) { self.daemon = daemon }

    private var dataset: EditedDataset { world.edits.dataset }

    /// Like `UploadMaker`. In the explicit mode, each peer has another default redundancy.
    func options(draft: String?, requesting requested: Redundancy? = nil) throws -> UploadOptions {
        let (state, defaults) = (peer.state, world.scenario.redundancies)
        let current = state.editedDatasetID.flatMap(state.dataset).flatMap(state.redundancy)
        let inherited =
            defaults.isEmpty
            ? world.defaultRedundancy(of: EditedDataset.name, in: state)
            : current ?? state.chosenByUser(defaults[peer.number % defaults.count])
        var options = UploadOptions(
            name: EditedDataset.name,
            policy: try AllocationPolicy(requested.map(state.chosenByUser) ?? inherited),
            shardLimitByteCount: Dataset.shardLimitByteCount, coordinator: peer.id)
        options.request = ClaimRequest()
        options.request?.draft = draft
        options.request?.isEdit = true
        options.request?.refusesWeakerPlacement =
            world.refusesWeakerPlacement
        options = state.bindingDataset(options)
        guard draft != nil else { return options }
        return state.deferringOptions(options, intent: AddIntent(requesting: requested))
    }

    func commit() async throws {
        var committing = try options(draft: EditedDataset.draft)
        committing.request?.commitsDraft = true
        try await run(nil, payload: nil, with: committing)
    }

    func edit(_ request: EditRequest) async throws {
        var editing = try options(draft: nil, requesting: request.redundancy)
        try await withPayload(of: request, editing) { payload in
            editing.sources = payload.map { [$0.upload] } ?? []
            try await run(request, payload: payload, with: editing)
        }
    }

    /// Stores a large file in a sealed upload, which `body` absorbs or else fails.
    func withPayload(
        of request: EditRequest, _ options: UploadOptions,
        _ body: (SealedUpload?) async throws -> Void
    ) async throws {
        guard let file = request.change.file, file.byteCount == Block.fullByteCount else {
            return try await body(nil)
        }
        var storing = options
        storing.expectedByteCount = [file].fileByteCount
        let writer = SimulatedWriter(options: storing, in: daemon)
        try await writer.abortingOnFailure {
            try await writer.request(.open)
            try await writer.append(file)
            try await writer.seal()
            try await body(
                SealedUpload(upload: writer.upload, root: dataset.root(ofFile: file), shardCount: 1)
            )
        }
        try await writer.cleanUp(CommitMachine.completion)
    }

    /// Completes a layer with blocks of the layers that its upload holds, like `LayerBuilder`.
    ///
    /// - Parameter written: Blocks that the writer has stored, and that those layers may have too.
    /// - Returns: The bytes in borrowed shards, without those of `written`.
    @discardableResult
    func seal(
        _ writer: SimulatedWriter, taking blocks: [Block], besides written: [Block] = [],
        copyingShardsUpTo limit: Int
    ) async throws -> Int {
        var (held, borrowed) = (BlockIndex(), BlockIndex())
        let layers = peer.state.upload(writer.upload)?.heldLayers ?? []
        for layer in blocks.isEmpty && written.isEmpty ? [] : layers {
            held.merge(try await index(ofHeld: layer)) { chosen(of: $0, or: $1, among: layers) }
        }
        for block in blocks {
            guard let shard = held[block] else { throw Failure.rejected("a block is not held") }
            if world.content.blocks(of: shard).byteCount <= limit,
                !peer.state.weakensCopy(from: shard, writtenWith: writer.machine.plan.options)
            {
                _ = try await daemon.reader.blocks(of: shard)
                try await writer.append(block)
            } else {
                borrowed[block] = shard
            }
        }
        try await writer.seal()
        let byteCount = borrowed.keys.byteCount
        for block in written {
            guard let old = held[block], let new = writer.index[block] else { continue }
            borrowed[block] = chosen(of: old, or: new, among: [writer.upload])
        }
        let reused = Set(borrowed.values).subtracting(writer.machine.shards)
        try await writer.request(.reuse(reused.sorted()))
        if writer.machine.shards.count > 1 {
            try await daemon.publish(writer.index.merging(borrowed) { $1 }, for: writer.upload)
        }
        return byteCount
    }

    /// The shard of the copy that a layer keeps.
    private func chosen(of old: CID, or new: CID, among layers: [UploadID]) -> CID {
        let ranks = peer.state.copyRanks(of: [old, new], inLayers: layers)
        guard world.mistake != .keepsNewestCopy, let oldRank = ranks[old], let newRank = ranks[new]
        else { return new }
        return oldRank > newRank ? old : new
    }

    private func index(ofHeld layer: UploadID) async throws -> BlockIndex {
        guard peer.state.upload(layer)?.isOpen == true else {
            return try await daemon.reader.loadIndex(ofLayer: layer)
        }
        return peer.state.shardCIDs(ofUpload: layer).reduce(into: [:]) { index, shard in
            for block in world.content.blocks(of: shard) { index[block] = shard }
        }
    }

    private func run(_ request: EditRequest?, payload: SealedUpload?, with options: UploadOptions)
        async throws
    {
        var machine = EditMachine(
            options: options, intent: AddIntent(requesting: request?.redundancy),
            seed: world.random.next())
        while true {
            try await daemon.catchUp()
            switch try machine.next(in: peer.state) {
            case .noDraft: return
            case .wait(let delay): try await tasks.sleep(delay.inMilliseconds, "delay an edit")
            case .attempt(let basis):
                let result = try await attempt { try await apply(request, payload, on: basis) }
                guard case .failure(.refused(let refusal)) = result,
                    let delay = machine.retryDelay(after: refusal)
                else { return try result.get() }
                world.count(.repeatedEdit)
                try await tasks.sleep(delay.inMilliseconds, "edit again")
            }
        }
    }

    private func apply(
        _ request: EditRequest?, _ payload: SealedUpload?, on basis: EditMachine.Attempt
    )
        async throws
    {
        let base = dataset.tree(basis.version?.root)
        guard request?.isAllowed(in: base) != false else { throw Failure.rejected("conflict") }
        let writes = basis.writes.dropLast(world.mistake == .commitOmitsWrite ? 1 : 0)
        let dag = dataset.dag(
            of: base.applying(request?.changes ?? dataset.changes(of: Array(writes))))
        let new = [payload == nil ? request?.change.file : nil, dag.node].compactMap { $0 }
        let kept = dag.blocks.filter(base.values.contains).byteCount
        let isSmall =
            basis.options.sources.isEmpty && basis.options.request?.conflictCount == 0
            && peer.state.clusterVersion >= KeyedRequest.requiredVersion
        let onlyAdds = isSmall && request?.change.file != nil && kept == base.values.byteCount
        let isStack =
            basis.mayStack
            && (!basis.needsStrengthening || world.mistake == .editSkipsStrengthening)
            && basis.options.base.map {
                peer.state.sharesLayers(of: $0, with: basis.options, keptByteCount: kept)
                    || onlyAdds && peer.state.mayListLayers(of: $0, with: basis.options)
            } == true
        var options = basis.options
        if isSmall, isStack { options.expectedByteCount = new.byteCount }
        var plan = CommitMachine.Plan(upload: world.makeUploadID(), options: options)
        plan.intent = basis.intent
        if isSmall, isStack { plan = daemon.drafts.adapt(plan) }
        world.edits.requests[plan.upload] = request.map { [$0] }
        let writer = SimulatedWriter(plan, in: daemon)
        try await writer.abortingOnFailure {
            try await writer.request(.open)
            for block in new { try await writer.append(block) }
            let others = dag.blocks.filter { !new.contains($0) }
            let sealsWithCommit = isSmall && isStack && writer.machine.shards.isEmpty
            var borrowed = 0
            if !sealsWithCommit {
                borrowed = try await seal(
                    writer, taking: isStack ? [] : others, besides: isStack ? [] : new.dropLast(),
                    copyingShardsUpTo: 0)
            }
            var content = CommitMachine.Content(
                root: dag.root, contentByteCount: dag.blocks.byteCount,
                storedByteCount: writer.storedByteCount)
            content.reusedByteCount = isStack ? others.byteCount : borrowed
            content.composition = Composition(
                sharesLayers: isStack, absorbed: payload.map { [$0] } ?? [])
            if sealsWithCommit { return try await writer.sealAndCommit(content) }
            try await writer.request(.commit(content))
        }
        if basis.needsStrengthening { world.count(.strengthenedEdit) }
    }
}

extension AddIntent {
    init(requesting redundancy: Redundancy?) {
        self.init(
            isAdmin: true, setsReplicationMin: redundancy != nil,
            setsReplicationMax: redundancy != nil)
    }
}
