import FileImport
import IngestAPI
import IngestClient

extension PutCommand {
    /// Uploads the settled files of a source, and deletes them if that is requested.
    ///
    /// - Returns: Whether every settled file is stored, and deleted unless it has changed.
    func put(
        _ given: SettledFiles, _ context: UploadContext,
        preparing prepare: (AddInput) async throws -> DatasetPut
    ) async throws -> Bool {
        var files = given
        var conflicts: [String] = []
        var put = try await files.input.asyncMap(prepare)
        if feed.refusesReplacement, let first = put {
            conflicts = try await first.excludeConflicts(from: &files)
            if !conflicts.isEmpty { put = try await files.input.asyncMap(prepare) }
        }
        for path in conflicts {
            Console.notify(
                "skipped \(path): the dataset has other content at its path; rename the file, or "
                    + "replace that content with --overwrite")
        }
        defer { reportWaiting(files, isAll: put == nil && conflicts.isEmpty) }
        guard let put else { return conflicts.isEmpty }
        return try await store(files, with: put, context) && conflicts.isEmpty
    }

    private func store(_ files: SettledFiles, with put: DatasetPut, _ context: UploadContext)
        async throws -> Bool
    {
        guard !edit.dryRun else {
            let omissions = try await preview(put, context.client)
            if feed.removeSource { Console.notify("would delete \(files.count.counting("file"))") }
            return !SourceFlags.report(omissions)
        }
        let outcome = try await upload(put, context.client)
        let isPartial = SourceFlags.report(outcome.omissions)
        guard let record = context.record else { return !isPartial }
        let removal = try await put.removeSource(files, after: outcome, with: record)
        for failure in removal.failures { Console.notify("stored, but not deleted: \(failure)") }
        let changedCount = files.count - removal.removedCount - removal.failures.count
        Console.notify(
            "deleted \(removal.removedCount.counting("file")) from the source"
                + (changedCount > 0 ? "; \(changedCount) changed or moved meanwhile" : ""))
        return !isPartial && removal.failures.isEmpty
    }

    private func reportWaiting(_ files: SettledFiles, isAll: Bool) {
        guard files.waitingCount > 0 else {
            if isAll { Console.notify("the source has no file, so nothing was changed") }
            return
        }
        Console.notify(
            "left \(files.waitingCount.counting("file")) for a later run: "
                + (feed.minAge.map { "changed within \($0), or " } ?? "") + "open for writing")
    }
}

extension Optional {
    fileprivate func asyncMap<Value>(_ transform: (Wrapped) async throws -> Value) async rethrows
        -> Value?
    {
        guard let self else { return nil }
        return try await transform(self)
    }
}
