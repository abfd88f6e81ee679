import Multiformats
import ShardPlanner

/// The queries and commands on drafts.
extension PinsetState {
    package func draft(_ id: DraftID) -> Draft? { catalog.drafts[id.dataset]?[id.name] }

    /// Includes internal drafts. Ordered by name.
    package func drafts(of dataset: DatasetID) -> [Draft] {
        catalog.draftNames[dataset]?.compactMap { catalog.drafts[dataset]?[$0] } ?? []
    }

    /// The drafts that are not internal, by name.
    package func userDrafts(of dataset: DatasetID) -> [Draft] {
        catalog.userDrafts.elements { $0.dataset < dataset }.prefix { $0.dataset == dataset }
            .compactMap(draft)
    }

    /// The number of drafts that are not internal, in all datasets.
    package var userDraftCount: Int { catalog.userDrafts.count }

    package func draftNames(of dataset: DatasetID) -> DraftNames {
        DraftNames(names: catalog.draftNames[dataset] ?? SortedSet())
    }

    package var allDrafts: [Draft] { catalog.drafts.keys.sorted().flatMap(drafts(of:)) }

    /// The temporary drafts that have had no write for `lease`, and that no open upload writes to.
    package func expiredDrafts(lease: Duration, at now: LogTime) -> [Draft] {
        let idle = allDrafts.filter { draft in
            guard draft.isTemporary, draft.updatedAt <= now else { return false }
            let idleTime = now.millisecondsSinceEpoch - draft.updatedAt.millisecondsSinceEpoch
            return Duration.milliseconds(idleTime) >= lease
        }
        guard !idle.isEmpty, !modes.contains(.readOnly) else { return [] }
        let written = Set(allOpenUploads.compactMap { draft(writtenWith: $0.options)?.id })
        return idle.filter { !written.contains($0.id) }
    }

    package func draftPosition(of draft: String, dataset name: String, owner: String?)
        -> DraftPosition
    {
        draftPosition(of: draft, in: dataset(named: name, owner: owner.map(currentOwner))?.id)
    }

    package func draftPosition(of draft: String, in id: DatasetID?) -> DraftPosition {
        DraftPosition(
            version: id.flatMap { version(.latest, of: $0) }?.version?.number ?? 0,
            sequence: id.flatMap { catalog.drafts[$0]?[draft] }?.writes.last?.sequence ?? 0)
    }

    /// The log index at which a write to a dataset was last committed or discarded, or 0.
    package func lastDraftEnd(of id: DatasetID) -> Int {
        Int(clamping: draftEnds[id]?.rawValue ?? 0)
    }

    mutating func writeDraft(_ commit: DraftCommit, after position: DraftPosition?) throws(Refusal)
    {
        let upload = try openRecord(commit.upload, for: .content)
        let options = bindingDataset(upload.options)
        guard let request = options.request, let name = request.draft, !request.commitsDraft else {
            throw .wrongPurpose(of: upload.id)
        }
        try checkRequest(of: options)
        var write = try planWrite(commit, of: upload)
        let current = draftPosition(of: name, in: dataset(writtenWith: options)?.id)
        guard position ?? current == current, current.sequence > 0 || !commit.extendsDraft else {
            throw .catalog(.draftChanged)
        }
        try checkUnused(commit.keyed)
        var dataset = datasetToWrite(named: options.name, owner: options.owner)
        let id = DraftID(dataset: dataset.id, name: name)
        var draft =
            draft(id)
            ?? Draft(
                id: id, createdAt: logTime, updatedAt: logTime, cidOptions: request.cidOptions,
                writes: [], isTemporary: request.isTemporary)
        guard draft.writes.count < Draft.writeLimit else { throw .catalog(.draftFull(name)) }
        guard draft.isInternal || draft.cidOptions == request.cidOptions else {
            throw .catalog(.cidOptionsDiffer(draft: name, expected: draft.cidOptions ?? ""))
        }
        write.policy = dataset.policy.applied(to: options, request, intent: commit.intent)
        if rules.inheritsDatasetPolicy {
            write.deferred = draft.isInternal && !id.isImport ? nil : request.deferred
            if catalog.datasets[dataset.id] == nil { dataset.isProvisional = true }
            // A provisional dataset goes with its drafts, so their options cannot outlast them.
            // An import's draft outlasts its job, whose options must not apply to the next one.
            let isImport = id.isImport || name.hasPrefix(ImportJob.tableName(of: ""))
            if dataset.policy.redundancy == nil,
                isImport
                    ? request.deferred?.redundancy == nil
                    : dataset.isProvisional || write.deferred?.redundancy == nil
            {
                dataset.policy.redundancy = options.policy.redundancy
            }
        } else {
            dataset.policy.adopt(options, request, intent: commit.intent, given: options)
        }
        save(dataset)
        draft.updatedAt = logTime
        draft.writes.append(write)
        complete(commit.sealedUploads, into: (write.id, stack(of: write, in: id))) { [logTime] in
            .committed(root: $0.root, at: logTime)
        }
        for request in commit.keyed { record(request, writtenWith: upload.options) }
        save(draft)
        noteWrite(to: dataset.id, storedWith: options.policy, isVersion: false)
    }

    mutating func mergeDraft(_ id: DraftID, _ commit: DraftCommit) throws(Refusal) {
        let upload = try openRecord(commit.upload, for: .compaction)
        var write = try planWrite(commit, of: upload)
        let sources = upload.options.sources
        let committing = allOpenUploads.filter { $0.options.request?.commitsDraft == true }
        guard var draft = draft(id), commit.absorbed.isEmpty,
            let start = draft.writes.firstIndex(where: { $0.id == sources.first }),
            draft.writes[start...].prefix(sources.count).map(\.id) == sources,
            Set(committing.flatMap(\.options.sources)).isDisjoint(with: sources)
        else { throw .catalog(.draftChanged) }
        let replaced = draft.writes[start..<start + sources.count]
        guard passGuard(merging: Array(replaced), into: upload.id) else { throw .weakerPlacement }
        // The limit of the merge's own shards may have been lowered to keep them replicated.
        if guardsFiles { write.shardLimitByteCount = replaced.last?.shardLimitByteCount }
        write.firstSequence = replaced.first?.firstSequence ?? write.sequence
        write.sequence = replaced.last?.sequence ?? write.sequence
        write.policy = .combining(replaced.map(\.policy))
        write.deferred = DatasetPolicy(deferredBy: replaced)
        draft.writes.replaceSubrange(replaced.indices, with: [write])
        complete(commit.sealedUploads, into: (write.id, stack(of: write, in: id))) { [logTime] _ in
            .completed(at: logTime)
        }
        save(draft)
        noteWrite(to: id.dataset, storedWith: upload.options.policy, isVersion: false)
    }

    mutating func discardDraft(_ id: DraftID, ifSequence sequence: Int?) throws(Refusal) {
        if rules.hasAttributes, id.name == DraftID.attributes, draft(id) == nil {
            return discardLostAttributes(of: id.dataset)
        }
        guard var draft = draft(id), sequence == nil || sequence == draft.writes.last?.sequence
        else { throw .catalog(.draftChanged) }
        noteDiscard(of: draft)
        draft.writes = []
        save(draft)
        // An import discards a damaged draft before it writes to the dataset.
        let isImporting = imports.jobs.values.contains { $0.isRunning && $0.dataset == id.dataset }
        if rules.keepsDatasetsOfImports, isImporting { return }
        if dataset(id.dataset)?.isProvisional == true, catalog.holdsNoData(id.dataset) {
            deleteDataset(id.dataset)
        }
    }

    /// The writes that the commit of an upload removes from their draft.
    func committedWrites(of upload: UploadRecord, besides absorbed: [SealedUpload]) throws(Refusal)
        -> [DraftWrite]
    {
        guard upload.options.request?.commitsDraft == true else { return [] }
        let sources = Set(upload.options.sources).subtracting(absorbed.map(\.upload))
        let writes = draft(writtenWith: upload.options)?.writes.prefix(sources.count) ?? []
        guard !writes.isEmpty, Set(writes.map(\.id)) == sources else {
            throw .catalog(.draftChanged)
        }
        // A write that stayed behind in a temporary draft would expire, although it has succeeded.
        if recordsDraftHistory, let draft = draft(writtenWith: upload.options), draft.isTemporary,
            writes.count < draft.writes.count
        {
            throw .catalog(.draftChanged)
        }
        if let id = draft(writtenWith: upload.options)?.id {
            try checkImport(committing: id, on: upload.options.coordinator)
        }
        // Otherwise the commit would apply options that a change of the dataset has replaced since.
        if let applied = upload.options.request?.deferred,
            applied != DatasetPolicy(deferredBy: writes)
        {
            throw .catalog(.draftChanged)
        }
        return Array(writes)
    }

    mutating func removeCommittedWrites(of options: UploadOptions, result: ClaimResult) {
        guard options.request?.commitsDraft == true, var draft = draft(writtenWith: options) else {
            return
        }
        draft.writes.removeAll { options.sources.contains($0.id) }
        if recordsDraftHistory, let root = claim(result.claim)?.root {
            draft.lastCommit = Draft.PartialCommit(root: root, time: logTime)
        }
        save(draft)
        completeImport(committing: draft.id, result)
    }

    /// Saves a draft and applies it to its layers. A draft without a write is deleted.
    mutating func save(_ changed: Draft) {
        let draft = withDatasetPolicy(changed)
        let previous = self.draft(draft.id)?.writes.map(\.id) ?? []
        noteEndedWrites(replacedBy: draft)
        catalog.save(draft)
        effects.changes.drafts.insert(draft.id)
        for write in draft.writes { setStack(stack(of: write, in: draft.id), for: write.id) }
        let current = Set(draft.writes.map(\.id))
        for id in previous where !current.contains(id) { setStack(nil, for: id) }
    }

    func stack(of write: DraftWrite, in id: DraftID) -> LayerStack {
        let owners = dataset(id.dataset)?.owner.map { [$0] } ?? []
        return LayerStack(
            layers: write.layers, root: write.run, draft: id,
            terms: StackTerms(kind: .draft, policies: [write.policy], chargedOwners: owners))
    }

    package func draft(writtenWith options: UploadOptions) -> Draft? {
        guard let name = options.request?.draft, let dataset = dataset(writtenWith: options) else {
            return nil
        }
        return draft(DraftID(dataset: dataset.id, name: name))
    }

    /// The identity of the draft that has the write of a committed upload; `nil` once it has ended.
    package func draftIdentity(writtenBy id: UploadID) -> Int? {
        guard let upload = upload(id), let end = upload.endedIndex,
            let identity = draft(writtenWith: upload.options)?.identity
        else { return nil }
        // A successor with the same name begins with a later write.
        return identity <= end.rawValue ? identity : nil
    }

    /// The writer checks its requests again after this refusal, and finds the repeated one.
    private func checkUnused(_ keyed: [KeyedRequest]) throws(Refusal) {
        guard Set(keyed.map(\.upload)).count == keyed.count else {
            throw .badArgument("a write lists each keyed request once")
        }
        guard !keyed.contains(where: { isTaken($0.upload) }) else { throw .catalog(.draftChanged) }
    }

    mutating func record(_ request: KeyedRequest, writtenWith batch: UploadOptions) {
        var options = batch
        (options.base, options.sources) = (nil, [])
        options.expectedByteCount = nil
        // The record of a batch is forgotten much earlier than that of a client's upload.
        options.request?.isUnlisted = false
        uploadTable.open(
            UploadRecord(
                id: request.upload, options: options, openedAt: logTime, openedIndex: appliedIndex))
        end(request.upload, .committed(root: request.root, at: logTime))
    }

    private func planWrite(_ commit: DraftCommit, of upload: UploadRecord) throws(Refusal)
        -> DraftWrite
    {
        guard commit.shardCount >= 1, commit.changeCount >= 0, commit.byteCount >= 0,
            !isInUse(upload.id.stackID)
        else { throw .badArgument("a write to a draft needs a shard, and counts from 0 up") }
        _ = try completeContent(upload.id, shardCount: commit.shardCount)
        try check(commit.absorbed, absorbedBy: upload)
        let layers = Self.layers(of: commit.sealedUploads)
        try checkStack(layers)
        let sequence = Int(clamping: appliedIndex.rawValue)
        return DraftWrite(
            id: upload.id.stackID, run: commit.run, layers: layers,
            firstSequence: sequence, sequence: sequence, changeCount: commit.changeCount,
            byteCount: commit.byteCount, policy: upload.options.policy,
            shardLimitByteCount: upload.options.shardLimitByteCount)
    }
}
