import IngestClient

/// Tells a reader that a dataset has changes which no version contains yet.
enum DraftNotice {
    static func show(_ drafts: [String]?, of dataset: String?) {
        guard let drafts, let first = drafts.first, let dataset else { return }
        let place = drafts.count == 1 ? "the draft '\(first)'" : "\(drafts.count) drafts"
        Console.notify(
            "'\(dataset)' has uncommitted changes in \(place); see ingest-cli draft ls, and "
                + "ingest-cli commit")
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
