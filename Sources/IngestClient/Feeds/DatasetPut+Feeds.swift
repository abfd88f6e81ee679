import FileImport
import Importer
import IngestAPI
import Multiformats
import Synchronization

/// What a put does before and after its upload if it removes its source.
extension DatasetPut {
    private final class StoredEntries: Sendable {
        /// Concurrent lookups fill it.
        let cids = Mutex<[SettledFiles.Path: CID?]>([:])
    }

    private static let lookupCount = 16

    /// Excludes the files whose path has other content in the dataset.
    ///
    /// - Returns: Their locations, sorted.
    package func excludeConflicts(from files: inout SettledFiles) async throws -> [String] {
        guard target.entry != nil else { return [] }
        let stored = try await storedEntries(at: Array(files.statuses.keys))
        let local = try await hash(files.input(limitedTo: stored.keys))
        // A file without a CID has changed meanwhile, so the upload omits it too.
        let conflicts = local.filter { stored[$0.key] != $0.value }.keys
        for path in conflicts { files.exclude(path) }
        return conflicts.map(files.location).sorted()
    }

    /// Deletes the files that a committed upload has stored, unless they have changed.
    ///
    /// - Parameter record: That of the upload's context.
    package func removeSource(
        _ files: SettledFiles, after outcome: SourceUpload.Outcome, with record: EntryRecord
    ) async throws -> SourceRemoval {
        record.add(outcome.root)
        let stored = record.cids
        let reread = try await hash(
            files.input(limitedTo: files.untimed.filter { stored[$0] != nil }))
        let paths = stored.keys.filter { !files.untimed.contains($0) || reread[$0] == stored[$0] }
        return try await SourceRemoval(of: paths, among: files)
    }

    /// The paths that the newest version has, each with its CID unless a file is in its way.
    private func storedEntries(at paths: [SettledFiles.Path]) async throws
        -> [SettledFiles.Path: CID?]
    {
        let found = StoredEntries()
        try await TaskSlots(count: Self.lookupCount).forEach(paths) { path in
            guard let entry = try await storedEntry(at: path) else { return }
            found.cids.withLock { $0[path] = .some(entry) }
        }
        return found.cids.withLock { $0 }
    }

    private func storedEntry(at path: SettledFiles.Path) async throws -> CID?? {
        // A query holds only UTF-8. The upload's own condition protects any other path.
        guard path.allSatisfy({ String(validating: $0, as: UTF8.self) != nil }) else { return nil }
        let context = upload.context
        do {
            let entry = try await context.retrying {
                try await context.client.editTarget(location.of(entryAt: path), draft: nil).entry
            }
            return try entry.map { try $0.cid.map { try CID($0).asV1 } }
        } catch let error as ClientError where error.errorCode == .typeConflict {
            return .some(nil)
        }
    }

    private func hash(_ input: AddInput?) async throws -> [SettledFiles.Path: CID] {
        guard var input else { return [:] }
        input.readAttributes(for: parameters.overrides)
        let record = EntryRecord()
        let log = EntryLog { record.add($0) }
        let pipeline = try upload.context.workshop.makePipeline(
            parameters.importOptions(), sink: log)
        let job = LocalImport(input: input, pipeline: pipeline, meter: ProgressMeter())
        let root = try await job.run().root
        try log.closeBefore(root)
        record.add(root)
        return record.cids
    }
}
