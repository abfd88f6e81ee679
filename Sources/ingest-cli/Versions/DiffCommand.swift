import ArgumentParser
import FileImport
import IngestAPI
import IngestClient
import Multiformats

struct DiffCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff",
        abstract: "List the paths that differ between two roots, or in a draft.",
        discussion: """
            Each line starts with + (added), - (removed) or M (modified). Directories end with a \
            slash. Entries are compared by CID, so equal subtrees are not read, and a file that was \
            imported with other CID options counts as modified. With --draft, the only \
            argument is a dataset, and its newest version is compared with that draft.

            Examples:
              ingest-cli diff photos@6 photos
              ingest-cli diff photos@paper/2025 photos/2025
              ingest-cli diff photos --draft import
            """)

    @Argument(help: "Dataset name or CID of the old tree, with an optional path.")
    var old: RawArgument

    @Argument(help: "Dataset name or CID of the new tree, with an optional path.")
    var new: RawArgument?

    @Option(help: "List the changes in this draft of the dataset.")
    var draft: String?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        guard (new == nil) != (draft == nil) else {
            throw ValidationError("specify two roots, or a dataset name and --draft")
        }
    }

    func run() async throws {
        guard let new else {
            let dataset = DatasetAddress(old.description, owner: rootOptions.owner)
            return try await service.withDatasetClient {
                try await $0.draftChanges(draft, of: dataset, visit: show)
            }
        }
        try await service.withClient { client in
            let before = try await resolve(old, client)
            let after = try await resolve(new, client)
            // Resolving made both indexes recent, so the service tries them first.
            let blocks = BlockPrefetch(client, in: nil)
            let diff = TreeDiff(load: { try await blocks.block($0, soon: $1) }, report: show)
            try await diff.compare(before, after)
        }
    }

    private func resolve(_ argument: RawArgument, _ client: ServiceClient) async throws -> CID {
        let path = try await ContentPath(argument, owner: rootOptions.owner, client)
        let cid = try await path.terminal { try await client.loadVerifiedBlock($0, in: path.root) }
        // The comparison loads neither equal roots nor raw blocks, but an unknown root is an error.
        _ = try await client.loadVerifiedBlock(cid, in: path.root)
        return cid
    }

    private func show(_ change: TreeDiff.Change) throws {
        try show(
            change.old == nil ? .added : change.new == nil ? .removed : .changed,
            path: RawPath(names: change.path).description, isDirectory: change.isDirectory,
            old: change.old?.description, new: change.new?.description)
    }

    private func show(_ change: DraftChangesPage.Change) throws {
        try show(
            change.change, path: change.path, isDirectory: change.type == .directory, old: nil,
            new: change.cid, isAmendment: change.isAmendment == true)
    }

    private func show(
        _ kind: DraftChangesPage.Change.Kind, path: String, isDirectory: Bool, old: String?,
        new: String?, isAmendment: Bool = false
    ) throws {
        let (sign, word) =
            switch kind {
            case .added: ("+", "added")
            case .removed: ("-", "removed")
            case .changed: ("M", "modified")
            }
        var fields = ["change": word, "path": path, "type": isDirectory ? "directory" : "file"]
        fields["old"] = old
        fields["new"] = new
        fields["only"] = isAmendment ? "attributes" : nil
        let suffix = (isDirectory ? "/" : "") + (isAmendment ? " (attributes)" : "")
        try service.report(fields, as: "\(sign) \(path)\(suffix)")
    }
}
