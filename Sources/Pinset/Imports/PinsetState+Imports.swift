import Multiformats
import ShardPlanner

/// The commands on imports, which name a job by its ID. All need cluster version 4.
package enum ImportCommand: Equatable, Sendable {
    /// Creates the job, and its dataset if necessary. The list of URLs is a write to its table.
    case start(ImportRequest, list: DraftCommit?)
    /// Leases the next task to a peer. Has no effect if none is available.
    case claim(String, PeerID, lease: UploadID)
    case progress(String, lease: UploadID, ImportCount)
    /// Completes the listing or a unit with its write. A listing without changes has none.
    case complete(String, lease: UploadID, DraftCommit?, ImportReport)
    /// Returns a task, so that it is repeated. Too many errors in a row fail the job.
    case release(String, lease: UploadID, error: String?)
    /// Ends the job and keeps its draft. Refused if the lease has been lost.
    case fail(String, lease: UploadID?, code: String, message: String)
    /// Ends the job if it is running, and discards its draft.
    case cancel(String)
    /// Shows why a task waits, or with `nil` that it no longer does. Needs cluster version 6.
    case throttled(String, lease: UploadID, reason: String?)
}

extension PinsetState {
    package func importJob(_ id: String) -> ImportJob? { imports.jobs[id] }

    /// Oldest first.
    package var importJobs: [ImportJob] {
        imports.jobs.values.sorted { ($0.createdAt, $0.id) < ($1.createdAt, $1.id) }
    }

    package func runningImport(writing draft: DraftID) -> ImportJob? {
        imports.jobs.values.first { $0.isRunning && $0.draft == draft }
    }

    /// The draft that an ended job has left, unless a later job has continued it.
    package func keptDraft(of job: ImportJob) -> Draft? {
        guard !job.isRunning, let draft = draft(job.draft), draft.createdAt <= job.updatedAt,
            importJobs.last(where: { $0.draft == job.draft })?.id == job.id
        else { return nil }
        return draft
    }

    /// The task that a peer would get now.
    package func availableTask(of job: ImportJob, for peer: PeerID) -> Int? {
        guard job.isRunning, peers[peer]?.status == .up, !modes.contains(.readOnly) else {
            return nil
        }
        let expired = job.leases.filter { peers[$0.peer]?.status != .up }.map(\.task)
        let task = (expired + job.releasedTasks).reduce(job.nextTask, min)
        guard task <= job.commitTask, job.stage(of: task) == job.stage else { return nil }
        // Only the peer that received the request is known to reach the source.
        let coordinator = job.request.options.coordinator
        return task > 0 || peer == coordinator || peers[coordinator]?.status != .up ? task : nil
    }

    mutating func perform(_ command: ImportCommand) throws(Refusal) {
        switch command {
        case .start(let request, let list): try startImport(request, list: list)
        case .claim(let id, let peer, let lease): try claimTask(of: id, for: peer, lease: lease)
        case .progress(let id, let lease, let progress):
            var (job, index) = try leased(id, lease)
            job.leases[index].progress = progress
            save(job)
        case .throttled(let id, let lease, let reason):
            var job = try leased(id, lease).0
            job.lastError = reason
            save(job)
        case .complete(let id, let lease, let write, let report):
            try completeTask(of: id, lease: lease, write, report)
        case .release(let id, let lease, let error):
            var (job, index) = try leased(id, lease)
            releaseLease(index, of: &job)
            if let error { (job.errorCount, job.lastError) = (job.errorCount + 1, error) }
            guard let error, job.errorCount >= ImportJob.errorLimit else { return save(job) }
            end(job, .failed(code: "unavailable", message: error))
        case .fail(let id, let lease, let code, let message):
            if let lease { _ = try leased(id, lease) }
            end(try runningImport(id), .failed(code: code, message: message))
        case .cancel(let id):
            guard let job = importJob(id) else { throw .badArgument("there is no import \(id)") }
            if job.isRunning { return end(job, .cancelled) }
            if keptDraft(of: job) != nil { try discardDraft(job.draft, ifSequence: nil) }
        }
    }

    /// Only the holder of a job's last lease may commit its draft.
    func checkImport(committing draft: DraftID, on peer: PeerID) throws(Refusal) {
        guard draft.isImport else { return }
        guard let job = runningImport(writing: draft),
            job.leases.contains(where: { $0.task == job.commitTask && $0.peer == peer })
        else { throw .badArgument("the draft of an import is committed only by that import") }
    }

    /// Ends the job whose draft has become a version, in the same command.
    mutating func completeImport(committing draft: DraftID, _ result: ClaimResult) {
        guard draft.isImport, let job = runningImport(writing: draft),
            let claim = claim(result.claim), let number = claim.version?.number
        else { return }
        end(job, .done(version: number, root: claim.root, isNew: result.isNew))
    }

    private mutating func startImport(_ request: ImportRequest, list: DraftCommit?) throws(Refusal)
    {
        let options = bindingDataset(request.options)
        try checkRequest(of: options)
        try checkStart(of: request, in: dataset(writtenWith: options)?.id)
        if let list { try writeDraft(list, after: nil) }
        var dataset = datasetToWrite(named: options.name, owner: options.owner.map(currentOwner))
        if catalog.datasets[dataset.id] == nil { dataset.isProvisional = true }
        let job = ImportJob(
            request: request, dataset: dataset.id, createdAt: logTime, updatedAt: logTime)
        // An earlier job may have stored its files with less redundancy.
        if draft(job.draft) != nil { dataset.isRaised = true }
        save(dataset)
        if var kept = draft(job.draft) {
            // The options of the job that fetched the files no longer apply.
            for index in kept.writes.indices {
                kept.writes[index].deferred = options.request?.deferred
                kept.writes[index].policy = options.policy
            }
            save(kept)
        }
        save(job)
    }

    private func checkStart(of request: ImportRequest, in dataset: DatasetID?) throws(Refusal) {
        guard !request.options.name.isEmpty else { throw .catalog(.needsName) }
        let byteCount = request.source.utf8.count + request.parameters.utf8.count
        guard byteCount <= ImportRequest.textByteLimit else {
            throw .catalog(
                .tooLong(field: "import", byteCount: byteCount, limit: ImportRequest.textByteLimit))
        }
        guard importJob(request.id) == nil, request.draft.hasPrefix(DraftID.importPrefix),
            [request.draft, ImportJob.tableName(of: request.id)].allSatisfy(Draft.isValidName)
        else { throw .badArgument("the ID or the draft of the import is invalid") }
        let running = imports.jobs.values.filter(\.isRunning)
        if running.contains(where: { $0.dataset == dataset && $0.request.draft == request.draft }) {
            throw .catalog(.editInProgress)
        }
        guard running.count < ImportJob.runningLimit,
            running.count(where: { $0.owner == request.options.owner }) < ImportJob.ownerLimit
        else {
            throw .badArgument(
                "at most \(ImportJob.ownerLimit) imports of one owner and \(ImportJob.runningLimit) "
                    + "in total can run; wait until one has completed")
        }
    }

    private mutating func claimTask(of id: String, for peer: PeerID, lease: UploadID)
        throws(Refusal)
    {
        guard var job = importJob(id), let task = availableTask(of: job, for: peer) else { return }
        guard !isInUse(lease) else { throw .badArgument("the ID of the lease is in use") }
        if let expired = job.leases.firstIndex(where: { $0.task == task }) {
            releaseLease(expired, of: &job)
        }
        job.releasedTasks.removeAll { $0 == task }
        job.nextTask = max(job.nextTask, task + 1)
        job.leases.append(ImportJob.Lease(id: lease, task: task, peer: peer))
        save(job)
    }

    private mutating func completeTask(
        of id: String, lease: UploadID, _ write: DraftCommit?, _ report: ImportReport
    ) throws(Refusal) {
        var (job, index) = try leased(id, lease)
        let stage = job.stage(of: job.leases[index].task)
        let isEmpty = stage == .listing && report.unitCount == 0
        let draft = stage == .listing ? job.table : job.draft
        guard stage != .committing, write?.upload == (isEmpty ? nil : lease),
            isEmpty || uploads[lease]?.options.request?.draft == draft.name,
            (0..<1 << 40).contains(report.unitCount),
            (0...report.unitCount).contains(report.joinCount)
        else { throw .badArgument("the result does not belong to this task of the import") }
        if let write { try writeDraft(write, after: nil) }
        if stage == .listing, var table = self.draft(job.table) {
            // The plan replaces the list of URLs, so that no merge changes it under its readers.
            table.writes = table.writes.suffix(1)
            save(table)
        }
        job.leases.remove(at: index)
        (job.errorCount, job.lastError) = (0, nil)
        if stage == .listing { job.totals = report } else { job.totals.add(unit: report) }
        guard job.stage == .committing else { return save(job) }
        if job.totals.failed.count > 0, !job.request.keepsGoing { return end(job, .incomplete) }
        guard isEmpty else { return save(job) }
        let newest = version(.latest, of: job.dataset)
        guard let newest, let number = newest.version?.number else { return end(job, .incomplete) }
        end(job, .done(version: number, root: newest.root, isNew: false))
    }

    private func runningImport(_ id: String) throws(Refusal) -> ImportJob {
        guard let job = importJob(id), job.isRunning else { throw .catalog(.draftChanged) }
        return job
    }

    private func leased(_ id: String, _ lease: UploadID) throws(Refusal) -> (ImportJob, Int) {
        let job = try runningImport(id)
        guard let index = job.leases.firstIndex(where: { $0.id == lease }) else {
            throw .catalog(.draftChanged)
        }
        return (job, index)
    }

    private mutating func releaseLease(_ index: Int, of job: inout ImportJob) {
        let lease = job.leases.remove(at: index)
        job.releasedTasks = (job.releasedTasks + [lease.task]).sorted()
        // The upload may not have been opened, or may have been aborted already.
        _ = try? abortUpload(lease.id, reason: "its task of import \(job.id) has ended")
    }

    private mutating func end(_ running: ImportJob, _ ending: ImportJob.Ending) {
        var job = running
        while !job.leases.isEmpty { releaseLease(0, of: &job) }
        (job.ending, job.lastError) = (ending, nil)
        let isResumable =
            switch ending {
            case .incomplete, .failed: dataset(job.dataset, orNamed: "", owner: job.owner) != nil
            case .done, .cancelled: false
            }
        for id in isResumable ? [job.table] : [job.table, job.draft] {
            guard var draft = draft(id) else { continue }
            draft.writes = []
            save(draft)
        }
        save(job)
        if dataset(job.dataset)?.isProvisional == true, catalog.holdsNoData(job.dataset),
            !imports.jobs.values.contains(where: { $0.isRunning && $0.dataset == job.dataset })
        {
            deleteDataset(job.dataset)
        }
        forgetSurplusImport()
    }

    /// A job that keeps a draft is forgotten last, because it is how users discard that draft.
    private mutating func forgetSurplusImport() {
        let ended = importJobs.filter { !$0.isRunning }
        guard ended.count > ImportJob.endedLimit else { return }
        let older = ended.sorted { $0.updatedAt < $1.updatedAt }.dropLast()
        let oldest = older.first { keptDraft(of: $0) == nil } ?? older[0]
        imports.delete(oldest.id)
    }

    private mutating func save(_ changed: ImportJob) {
        var job = changed
        job.updatedAt = logTime
        imports.save(job)
        effects.changes.imports = true
    }
}
