import DatasetEditing
import EditService
import Importer
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import UploadService

/// The tasks of a job. Each ends with the one command that completes it.
extension AuthorizedImport {
    func perform(_ lease: ImportJob.Lease, meter: TransferMeter) async throws {
        do {
            switch job.stage(of: lease.task) {
            case .listing: try await list(under: lease, meter: meter)
            case .fetching, .joining: try await fetchUnit(under: lease, meter: meter)
            case .committing: try await commit()
            }
        } catch let fault as SourceFault {
            throw ImportFailure(.unavailable, "cannot read \(source): \(fault)")
        } catch  where error.isDamage && (error as? BlockUnavailable)?.isTemporary != true {
            // A repeated task avoids a base's bad shard, or a block that a merge has released.
            guard !(error is CommandRefused), try await !lostShards().isEmpty else { throw error }
            throw ImportFailure(
                .conflict,
                "the newest version has lost data that the import needs (\(error)); restore the "
                    + "disk, or import into a new dataset")
        }
    }

    /// Those of the newest version.
    private func lostShards(countingFailedDisks: Bool = false) async throws -> Set<CID> {
        try await environment.driver.read { [id = job.dataset] state in
            let record = state.version(.latest, of: id).flatMap { state.record(of: $0) }
            let failed = countingFailedDisks ? state.failedDisks : []
            return record.map { state.lostShards(ofLayout: $0.upload, without: failed) } ?? []
        }
    }

    /// The commit would be refused too, but only after all objects had been fetched for lack of stamps.
    private func checkAttributes() async throws {
        let newest = try await environment.driver.read { [id = job.dataset] in
            $0.version(.latest, of: id)
        }
        guard let newest, newest.currentAttributes?.tree?.hasAttributes == true else { return }
        try await environment.drafts.attributes.checkNotLost(newest.currentAttributes, of: newest)
    }

    private func list(under lease: ImportJob.Lease, meter: TransferMeter) async throws {
        var destination = try await destination(draft: job.table)
        try await checkAttributes()
        let options = try destination.importOptions()
        let objects = try await listSource(
            cidOptions: destination.options.request?.cidOptions,
            preservesMode: options.preserveMode, meter: meter)
        let newest = try await snapshot(of: "", in: destination)
        let version = newest.view
        let lost = try await lostShards(countingFailedDisks: true)
        let losses = VersionLosses(shards: lost, content: newest.content)
        let cursor = try await VersionCursor(
            version, scope: objects.scope, pathCount: objects.objectCount)
        let draft = try await intactDraft(in: destination)
        let peerCount = try await environment.driver.read { $0.members.count { $0.status == .up } }
        objects.includesEmptyDirectories = options.includeEmptyDirectories
        destination.options.expectedByteCount = 1
        try await environment.withLayer(lease.id, to: destination) { layer in
            let plan = PlanWriter(
                to: layer, unitByteLimit: environment.settings.unitByteLimit,
                workerCount: peerCount * environment.settings.workerCount)

            var comparison = Comparison(
                objects: objects,
                version: cursor,
                losses: losses, draft: ChangeCursor(draft), options: options,
                deletes: parameters.deletes,
                plan: plan)
            if parameters.archive == nil {
                try await comparison.run()
                try await checkRoom(for: objects.report.planned.byteCount, in: destination)
            } else {
                try await plan.add(archive(in: objects))
            }
            objects.report.compared = newest.version?.id
            // Even without a change, a commit applies the options and the dataset's policy, and
            // restores lost directories.
            let run = try await plan.finish(
                counting: &objects.report, needsCommit: version.root != nil)
            guard let run else {
                await layer.abort(reason: "the import has nothing to change")
                return try await environment.perform(
                    .complete(job.id, lease: lease.id, nil, objects.report))
            }
            try await complete(lease, with: layer.sealWrite(of: run), in: layer, objects.report)
        }
    }

    private func archive(in objects: SortedObjects) throws -> PlanItem {
        guard var item = try objects.next(), item.object.name.isEmpty, item.object.kind == .file
        else {
            let failure = objects.report.failed.items.first.map { ": \($0.reason)" }
            throw ImportFailure(
                .badParameter, "\(source) is not a readable archive\(failure ?? "; name one file")")
        }
        item.path = try EditPath(components: parameters.path.components)
        objects.report.planned = ImportCount(objectCount: 1, byteCount: item.object.byteCount ?? 0)
        return item
    }

    private func listSource(cidOptions: String?, preservesMode: Bool, meter: TransferMeter)
        async throws -> SortedObjects
    {
        let objects = try SortedObjects(
            of: source, to: parameters.path, cidOptions: cidOptions ?? "", ignoring: rules,
            scratch: environment.maker.peer.storage.scratch)
        (objects.onFailure, objects.preservesMode) = (logFailure, preservesMode)
        try await withSource(meter: meter) { try await $0.list(objects.add) }
        for warning in objects.warnings.messages {
            warn(warning, about: "\(source)", in: &objects.report)
        }
        if parameters.deletes, let gap = objects.gap {
            throw ImportFailure(
                .conflict, "--delete needs a complete listing, but it has failed at \(gap)")
        }
        guard objects.objectCount > 0 || objects.report.failed.count > 0 && !parameters.deletes
        else {
            throw ImportFailure(
                .emptyUpload, "\(source) has nothing to import; check the URL, or the mount")
        }
        return objects
    }

    /// The changes of the draft that an earlier job has kept. It is only a cache, so one that has
    /// lost a shard is discarded.
    private func intactDraft(in destination: EditDestination) async throws -> (any ChangeSource)? {
        let kept = try await snapshot(of: job.draft.name, in: destination)
        guard let draft = kept.draft else { return nil }
        if try await environment.driver.read({ $0.isIntact(draft) }) { return kept.view.changes() }
        try await environment.maker.editor.drafts.writer.discard(draft.id)
        return nil
    }

    private func fetchUnit(under lease: ImportJob.Lease, meter: TransferMeter) async throws {
        var destination = try await destination(draft: job.draft)
        let table = try await snapshot(of: job.table.name, in: destination)
        let items = try PlanReader(units: lease.task...lease.task, in: table.view)
        let parts =
            job.stage(of: lease.task) == .joining
            ? try await snapshot(of: job.draft.name, in: destination).draft?.writes ?? [] : []
        destination.options.sources = parts.map(\.id)
        let byteCount = try await items.byteCount()
        let base = job.stage(of: lease.task) == .fetching ? try await base(in: destination) : nil
        destination.options.base = base?.layout
        // With a base only new blocks need capacity, and their amount is not known yet.
        destination.options.expectedByteCount = base == nil ? byteCount + 1 : nil
        let options = try destination.importOptions()
        try await withSource(meter: meter) { source in
            try await environment.withLayer(lease.id, to: destination) { layer in
                try await base?.offerBlocks(to: layer)
                let fetcher = ObjectFetcher(
                    downloader: Downloader(
                        source: source, meter: meter, retryDelay: environment.settings.retryDelay),
                    options: options, environment: environment)
                if parameters.archive != nil {
                    let unit = ArchiveUnit(of: self, to: layer, fetcher: fetcher)
                    let write = try await layer.sealWrite(of: unit.write(items))
                    return try await complete(lease, with: write, in: layer, unit.report)
                }
                let unit = UnitWriter(
                    of: self, to: layer, fetcher: fetcher, partRuns: parts.map(\.run))
                var write = try await layer.sealWrite(of: unit.write(items))
                write.byteCount = unit.report.fetched.byteCount
                try await complete(lease, with: write, in: layer, unit.report)
            }
        }
    }

    /// The version whose blocks a unit does not store again, as for an add.
    private func base(in destination: EditDestination) async throws -> UploadBase? {
        do {
            return try await environment.maker.bases.open(
                .ownDataset(destination.name), token: token)
        } catch BaseError.notFound {
            return nil
        }
    }

    private func complete(
        _ lease: ImportJob.Lease, with write: DraftCommit, in layer: LayerBuilder,
        _ report: ImportReport
    ) async throws {
        try await layer.finish(
            with: .catalog(.importing(.complete(job.id, lease: lease.id, write, report))))
    }

    /// Refuses content that cannot fit even if it has every block of the newest version. The size of
    /// compressed content is not known beforehand.
    private func checkRoom(for byteCount: Int, in destination: EditDestination) async throws {
        var options = destination.options
        // Unlike the plan, the content may not use the reserve.
        options.request?.draft = job.draft.name
        let reusable = try await environment.driver.read { [id = job.dataset] state in
            state.version(.latest, of: id).flatMap { state.record(of: $0) }?.contentByteCount ?? 0
        }
        try await environment.maker.checkQuota(for: byteCount - reusable, in: destination)
        try await environment.maker.checkRoom(for: byteCount - reusable, options)
    }

    private func commit() async throws {
        var destination = try await environment.maker.destination(for: parameters.add, by: token)
        destination.options.request?.draft = job.draft.name
        let table = try await snapshot(of: job.table.name, in: destination)
        let plan = try PlanReader(units: 1...job.totals.unitCount, in: table.view)
        let compared = try await environment.driver.read { [id = job.totals.compared] state in
            id.flatMap(state.claim)?.root
        }
        _ = try await environment.maker.editor.commit(
            destination, mayChangeKinds: parameters.deletes,
            replacing: parameters.overwrites ? .anything : .version(compared)
        ) {
            CommittedChanges(
                job: job.id, plan: plan, draft: ChangeCursor($0),
                isArchive: parameters.archive != nil, condition: checkNothingIsMissing)
        }
    }

    /// The plan has only the differences from one version, so it does not fit an older one.
    @Sendable private func checkNothingIsMissing() async throws {
        let dependsOnVersion = job.totals.unchangedCount > 0 || parameters.deletes
        let problem = try await environment.driver.read { [job] state -> String? in
            if dependsOnVersion, let id = job.totals.compared, state.claim(id)?.isLive != true {
                return "the version that the source was compared with was removed or has expired"
            }
            return state.draft(job.draft).map(state.isIntact) == false
                ? "fetched data was lost" : nil
        }
        if let problem {
            throw ImportFailure(.conflict, "\(problem) during the import; import again")
        }
    }

    func warn(_ reason: String, about path: String, in report: inout ImportReport) {
        report.warned.add(path: path, reason: reason)
        environment.maker.log.warning(
            "imported an object with a warning",
            metadata: ["import": "\(job.id)", "path": "\(path)", "reason": "\(reason)"])
    }

    /// The job names only the first failures, and the log all of them.
    func logFailure(path: String, reason: String) {
        environment.maker.log.warning(
            "cannot import an object",
            metadata: ["import": "\(job.id)", "path": "\(path)", "error": "\(reason)"])
    }
}

extension PinsetState {
    fileprivate func isIntact(_ draft: Draft) -> Bool {
        lostShards(of: draft, without: failedDisks).isEmpty
    }
}
