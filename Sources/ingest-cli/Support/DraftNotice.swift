import IngestAPI
import IngestClient

/// Reports that a dataset has changes which no version contains yet.
enum DraftNotice {
    static func show(
        _ drafts: [String]?, of dataset: String?,
        advice: String = "see ingest-cli draft ls, and ingest-cli commit"
    ) {
        guard let drafts, let first = drafts.first, let dataset else { return }
        let place = drafts.count == 1 ? "the draft '\(first)'" : "\(drafts.count) drafts"
        Console.notify("'\(dataset)' has uncommitted changes in \(place); \(advice)")
    }

    /// Explains the exit code of a copy that lacks the uncommitted S3 objects of a dataset.
    static func missingObjects(of dataset: String) -> String {
        "'\(dataset)' has uncommitted S3 objects, which were not copied; run `ingest-cli commit "
            + "\(dataset)` first, or schedule commits with `ingest-cli dataset set \(dataset) "
            + "--auto-commit 10m`"
    }
}

extension ContentPath {
    init(_ argument: RawArgument, owner: String?, _ client: ServiceClient) async throws {
        try await self.init(argument) {
            let found = try await client.resolvePath($0, owner: owner)
            DraftNotice.show(found.drafts, of: found.name)
            return found
        }
    }
}
