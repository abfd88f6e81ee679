import ArgumentParser
import FileImport
import Glibc
import IngestAPI
import IngestClient
import Multiformats
import PosixIO

struct DiffCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff",
        abstract: "List the paths that differ between two roots, in a draft or in a local copy.",
        discussion: """
            Each line starts with + (added), - (removed) or M (modified). Directories end with a \
            slash. Entries are compared by CID, so equal subtrees are not read, and a file that was \
            imported with other CID options counts as modified. With --draft, the only \
            argument is a dataset, and its newest version is compared with that draft.

            With --local, the new tree is a local directory. Its files are compared by content, \
            whatever options the version was added with, and by the modes and times that the \
            version stores.

            Examples:
              ingest-cli diff photos@6 photos
              ingest-cli diff photos@paper/2025 photos/2025
              ingest-cli diff photos --draft import
              ingest-cli diff photos@7 --local restored --exit-code
            """)

    @Argument(help: "Dataset name or CID of the old tree, with an optional path.")
    var old: RawArgument

    @Argument(help: "Dataset name or CID of the new tree, with an optional path.")
    var new: RawArgument?

    @Option(help: "List the changes in this draft of the dataset.")
    var draft: String?

    @Option(
        help: ArgumentHelp("Compare with this local directory or file.", valueName: "path"),
        completion: .file())
    var local: RawArgument?

    @Flag(
        name: [.customShort("H"), .long],
        help: "Accepted for compatibility. Dotfiles are compared by default.")
    var hidden = false

    @Flag(help: "With --local, do not list additional local entries whose names start with a dot.")
    var noHidden = false

    @Option(
        name: [.long, .customLong("exclude")], parsing: .singleValue,
        help: "With --local, skip entries that match this .gitignore pattern. Repeatable.")
    var ignore: [RawArgument] = []

    @Option(help: "With --local, a file of .gitignore patterns, one per line.", completion: .file())
    var ignoreRulesPath: RawArgument?

    @Flag(help: "Exit with code 4 if any path differs.")
    var exitCode = false

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        guard [new != nil, draft != nil, local != nil].count(where: { $0 }) == 1 else {
            throw ValidationError(
                "specify two roots, a dataset name and --draft, or a root and --local")
        }
        if local == nil, hidden || noHidden || !ignore.isEmpty || ignoreRulesPath != nil {
            throw ValidationError(
                "--hidden, --no-hidden, --ignore and --ignore-rules-path require --local")
        }
        if hidden, noHidden { throw ValidationError("--hidden and --no-hidden cannot be combined") }
    }

    func run() async throws {
        var count = 0
        func show(_ line: ChangeLine) throws {
            count += 1
            try line.print(service)
        }
        if let local {
            try await compare(with: local).replay { try show(ChangeLine($0, isCopyNew: true)) }
        } else if let new {
            try await compareRoots(new, show)
        } else {
            let dataset = DatasetAddress(old.description, owner: rootOptions.owner)
            try await service.withClient {
                try await $0.draftChanges(draft, of: dataset) { try show(Self.line($0)) }
            }
        }
        if exitCode, count > 0 { throw CommandOutcome(.verificationFailed, nil) }
    }

    /// Explains the failure to resolve an argument that is a local path.
    private func adviseLocal<Value>(for argument: RawArgument, _ resolve: () async throws -> Value)
        async throws -> Value
    {
        do {
            return try await resolve()
        } catch  where access(argument.cString, F_OK) == 0 {
            let outcome = CommandOutcome(error)
            throw CommandOutcome(
                outcome.code,
                "\(outcome.message ?? ""); to compare with the local path, run: ingest-cli diff \(old) "
                    + "--local \(argument)")
        }
    }

    private func compareRoots(_ new: RawArgument, _ show: (ChangeLine) throws -> Void) async throws
    {
        try await service.withClient { client in
            let before = try await resolve(old, client)
            let after = try await adviseLocal(for: new) { try await resolve(new, client) }
            let blocks = DirectBlocks(client, in: [before.root, after.root])
            try await TreeDiff.compare(before.cid, after.cid, reading: TreeBatches(blocks)) {
                try show(Self.line($0))
            }
        }
    }

    private func compare(with local: RawArgument) async throws -> CopyDifferences {
        let ignored = try IgnorePatterns.load(
            file: ignoreRulesPath.map { try TypedFile($0) }, arguments: ignore)
        var settings = Download.Settings()
        settings.selection = EntrySelection(excluded: ignored.rules)
        settings.recordsHome = Download.Settings.defaultRecordsHome
        guard let status = try Directory.current.loadStatus(local.bytes, followingLinks: true)
        else {
            throw CommandOutcome(.local, "\(local): no such file or directory")
        }
        return try await service.withClient { client in
            let path = try await ContentPath(old, owner: rootOptions.owner, client)
            let stored = try await Download(
                path, client, ProgressMeter(), settings, notify: Console.notify)
            if stored.item.node.isDirectory, status.kind != .directory {
                throw CommandOutcome(.local, "\(old) is a directory, but \(local) is not")
            }
            return try await stored.compare(
                with: Destination(local, defaultName: path.lastName), includesHidden: !noHidden)
        }
    }

    private func resolve(_ argument: RawArgument, _ client: ServiceClient) async throws
        -> (root: CID, cid: CID)
    {
        let path = try await ContentPath(argument, owner: rootOptions.owner, client)
        let cid = try await path.terminal { try await client.loadVerifiedBlock($0, in: path.root) }
        // The comparison loads neither equal roots nor raw blocks, but an unknown root is an error.
        _ = try await client.loadVerifiedBlock(cid, in: path.root)
        return (path.root, cid)
    }

    private static func line(_ change: TreeDiff.Change) -> ChangeLine {
        ChangeLine(
            kind: change.old == nil ? .added : change.new == nil ? .removed : .changed,
            path: RawPath(names: change.path).description, isDirectory: change.isDirectory,
            old: change.old?.description, new: change.new?.description)
    }

    private static func line(_ change: DraftChangesPage.Change) -> ChangeLine {
        ChangeLine(
            kind: change.change, path: change.path, isDirectory: change.type == .directory,
            new: change.cid, isAmendment: change.isAmendment == true)
    }
}
