import DatasetEditing
import EditService
import IngestAPI
import PeerRuntime
import Pinset

/// Records in the attribute tables which files each new version has changed, so that their times
/// survive the pruning of earlier versions. The first peer that is up does so for the cluster.
struct ChangeTimeRecorder: BackgroundWorker {
    private static let rowsPerWrite = 10_000
    /// Low, because the rows are stored regardless of the owner's quota.
    private static let repeatLimit = RepeatLimit(pathCount: 10_000, pathsPerEntry: 4)

    let monitor = WorkerMonitor(name: "s3-times")
    let store: BucketStore
    let interval: Duration

    func run() async throws {
        while true {
            try await Task.sleep(for: interval)
            try await monitor.attempt(
                "cannot record the times of objects; retrying", log: store.maker.log
            ) {
                try await runOnce()
            }
        }
    }

    func runOnce() async throws {
        let firstReads = store.firstReads.all
        let datasets = try await store.driver.read {
            [peer = store.maker.peer.id] state -> Set<DatasetID> in
            guard !state.modes.contains(.readOnly) else { return [] }
            let tables = state.firstPeerUp == peer ? state.allDrafts : []
            return Set(tables.filter { $0.id.name == AttributeTable.draft }.map(\.id.dataset))
                .union(firstReads.keys)
        }
        try await datasets.sorted().forEachDespiteFailures { id in
            let dataset = try await store.driver.read { state in
                state.version(.latest, of: id) == nil ? nil : state.dataset(id)
            }
            do {
                if let dataset, let start = firstReads[id] {
                    try await advance(dataset, from: nil, to: start)
                } else if let dataset {
                    try await catchUp(dataset)
                }
            } catch let refused as CommandRefused {
                // A dataset that was removed meanwhile needs no times.
                guard case .catalog(.datasetGone) = refused.refusal else { throw refused }
            }
            store.firstReads.remove(id)
        }
    }

    private func catchUp(_ dataset: Dataset) async throws {
        guard var progress = try await table(of: dataset, { try await $0.progress() }) else {
            return
        }
        for step in try await VersionStep.all(of: dataset.id, after: progress.version, in: store) {
            let isDescribed = try await table(of: dataset) {
                try await $0.describes(step.version.root, after: step.previousNumber)
            }
            let before = progress
            do {
                if !isDescribed { try await recordChanges(of: step, in: dataset) }
            } catch is TooManyPaths {
                // All files count as changed, which costs a sync tool a transfer but hides nothing.
                progress = .init(
                    version: before.version, since: step.version.createdAt.milliseconds)
            }
            progress.version = step.version.number
            if !isDescribed { progress.hasChanges = true }
            try await advance(dataset, from: before, to: progress)
            monitor.recordSuccess()
        }
    }

    private func recordChanges(of step: VersionStep, in dataset: Dataset) async throws {
        let roots = [step.version.root] + [step.previous].compactMap(\.self)
        let content = try await store.services.reader.open(step.version.root) { state in
            roots.compactMap(state.storedRoot).flatMap { state.indexedLayers(of: $0.upload) }
        }
        var rows: [PathChange] = []
        var tree = store.drafts.reader.tree(content)
        tree.repeatLimit = Self.repeatLimit
        try await tree.forEachChangedFile(in: step.version.root, since: step.previous) {
            path, file in
            // Without a version to compare with, a recorded write is the better guess.
            if step.previous == nil,
                try await table(of: dataset, { try await $0.write(of: file.cid, at: path) }) != nil
            {
                return
            }
            let time = step.version.createdAt.milliseconds
            if let row = try AttributeTable.row(forChangeAt: path, time: time) { rows.append(row) }
            guard rows.count >= Self.rowsPerWrite else { return }
            try await write(.list(rows), to: dataset)
            rows = []
        }
        if !rows.isEmpty { try await write(.list(rows), to: dataset) }
    }

    /// Does nothing if another peer has recorded other progress.
    private func advance(
        _ dataset: Dataset, from expected: AttributeTable.Progress?,
        to next: AttributeTable.Progress
    ) async throws {
        try await write(
            .planned { try await AttributeTable($0).progress() == expected ? [next.row] : [] },
            to: dataset)
    }

    private func write(_ changes: DraftRequest.Changes, to dataset: Dataset) async throws {
        // A table needs no CID options, which a dataset from a CAR may lack.
        var parameters = AddParameters()
        (parameters.format, parameters.pin.name) = (.car, dataset.name)
        parameters.target = UploadTarget(path: DatasetPath())
        parameters.target?.datasetID = dataset.id.rawValue
        let options = try await store.maker.options(for: parameters, by: nil, owner: dataset.owner)
        let plain = EditDestination(options: options, intent: nil, quotaByteCount: nil)
        try await store.drafts.writer.write(
            DraftRequest(changes), to: AttributeTable.destination(beside: plain))
    }

    private func table<Value>(of dataset: Dataset, _ body: (AttributeTable) async throws -> Value)
        async throws -> Value
    {
        try await store.read(draft: AttributeTable.draft, of: dataset) {
            try await body(AttributeTable($0.view))
        }
    }
}
