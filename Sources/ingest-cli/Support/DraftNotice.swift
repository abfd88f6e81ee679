import IngestAPI
import IngestClient

/// Reports that a dataset has changes which no version contains yet.
enum DraftNotice {
    static func show(
        _ drafts: [String]?, of dataset: String?,
        advice: String = "see ingest-cli draft ls, and ingest-cli commit"
    ) {
        guard let text = summary(drafts, of: dataset) else { return }
        Console.notify("\(text); \(advice)")
    }

    /// For a command that has created a version, because a draft wins over later versions.
    static func warnWriter(_ drafts: [String]?, of dataset: String) {
        guard let text = summary(drafts, of: dataset) else { return }
        let s3 = drafts?.contains("s3") == true ? ", and S3 clients already see them" : ""
        Console.shared.warn(
            "\(text); on the same paths, they override this change when they are committed\(s3); "
                + "check ingest-cli diff --draft, and repeat the change after the commit")
    }

    /// Looks up the drafts that remain after a command has created a version.
    static func warnWriter(of dataset: DatasetAddress, _ client: ServiceClient) async {
        // The version is committed, so a failed lookup must not fail the command.
        warnWriter(try? await client.catalogEntry(dataset).drafts, of: dataset.name)
    }

    /// Explains the exit code of a copy that lacks the uncommitted S3 objects of a dataset.
    static func missingObjects(of dataset: String) -> String {
        "'\(dataset)' has uncommitted S3 objects, which were not copied; run `ingest-cli commit "
            + "\(dataset)` first, or schedule commits with `ingest-cli dataset set \(dataset) "
            + "--auto-commit 10m`"
    }

    private static func summary(_ drafts: [String]?, of dataset: String?) -> String? {
        guard let drafts, let first = drafts.first, let dataset else { return nil }
        let place = drafts.count == 1 ? "the draft '\(first)'" : "\(drafts.count) drafts"
        return "'\(dataset)' has uncommitted changes in \(place)"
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
