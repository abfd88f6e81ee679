import FileImport
import IngestAPI
import IngestClient

extension PutCommand {
    /// Uploads the settled files of a source, and deletes them if that is requested.
    func runFeed(
        _ source: AddInput, _ options: FeedOptions, _ context: UploadContext,
        preparing prepare: @escaping Feed.Prepare
    ) async throws {
        var omissions: [WalkOmissions] = []
        let result = try await Feed.run(source, options, in: context, prepare: prepare) { put in
            guard !edit.dryRun else {
                omissions += try await preview(put, context.client)
                return nil
            }
            let outcome = try await upload(put, context.client)
            omissions += outcome.omissions
            return outcome.root
        }
        if let unchanged = result.unchangedVersion { try edit.print(unchanged, service) }
        let isPartial = SourceFlags.report(result.omissions + omissions)
        summarize(result)
        if isPartial || !result.isComplete { throw CommandOutcome(.partial, nil) }
    }

    private func summarize(_ result: Feed.Result) {
        if result.isSourceEmpty { Console.notify("the source has no file, so nothing was changed") }
        if feed.removeSource, result.settledCount > 0 {
            let verb = edit.dryRun ? "would delete" : "deleted"
            Console.notify(
                "\(verb) \(result.removedCount.counting("file")) from the source"
                    + (result.changedCount > 0 ? "; \(result.changedCount) changed meanwhile" : ""))
        }
        guard let minAge = feed.minAge else { return }
        if result.waitingCount > 0 {
            Console.notify(
                "left \(result.waitingCount.counting("file")) for a later run: changed within "
                    + "\(minAge), or open for writing")
        }
        if result.temporaryCount > 0 {
            Console.notify(
                "left \(result.temporaryCount.counting("temporary file")) of other programs; "
                    + "--include-temporary takes them")
        }
    }
}
