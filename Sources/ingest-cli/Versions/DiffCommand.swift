import ArgumentParser
import FileImport
import IngestClient
import Multiformats

struct DiffCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff", abstract: "List the paths that differ between two roots.",
        discussion: """
            Each line starts with + (added), - (removed) or M (modified). Directories end with a \
            slash. Entries are compared by CID, so equal subtrees are not read, and a file that was \
            imported with other CID options counts as modified.

            Examples:
              ingest-cli diff photos@6 photos
              ingest-cli diff photos@paper/2025 photos/2025
            """)

    @Argument(help: "CID or dataset name of the old tree, with an optional path.")
    var old: RawArgument

    @Argument(help: "CID or dataset name of the new tree, with an optional path.")
    var new: RawArgument

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        try await service.withClient { client in
            let before = try await resolve(old, client)
            let after = try await resolve(new, client)
            // Resolving made both indexes recent, so the service tries them first.
            var blocks = BlockPrefetch(client, in: nil)
            defer { blocks.cancel() }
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
        let (sign, word) =
            change.old == nil
            ? ("+", "added") : change.new == nil ? ("-", "removed") : ("M", "modified")
        let path = RawPath(names: change.path)
        var fields = [
            "change": word, "path": "\(path)", "type": change.isDirectory ? "directory" : "file",
        ]
        fields["old"] = change.old?.description
        fields["new"] = change.new?.description
        try service.report(fields, as: "\(sign) \(path)\(change.isDirectory ? "/" : "")")
    }
}
