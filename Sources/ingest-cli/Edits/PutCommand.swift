import ArgumentParser
import FileImport
import IngestAPI
import IngestClient
import ShardPlanner

struct PutCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "put", abstract: "Upload files and directories to a path of a dataset.",
        usage: """
            ingest-cli put [<options>] <source> ... <name/path>
            ingest-cli put [<options>] --stdin-from-command <name/path> -- <command> ...
            """,
        discussion: """
            The source becomes the entry at that path in a new version: a file replaces a file, \
            directories merge, and missing parents and the dataset are created. Sources keep their \
            names if the path ends with a slash, if there are several, or if a file is put at the root.

            The name is the prefix that is a dataset, or else the first component. To create a \
            dataset with slashes in its name, write lab/raw@latest/path.

            CID options default to the dataset's, and different ones are refused. Sources are read \
            as by `add`. Rerun an interrupted command to resume it. With --draft, -Q prints the CID \
            of the source.

            With --remove-source, a file is always at the source, in the dataset, or in both. A file \
            that cannot be stored or deleted, for example because its path has other content in the \
            dataset, is named and stays. The other files are moved, and the exit code is 3.

            Examples:
              ingest-cli put cover.jpg photos/2025/
              ingest-cli put -m 'Add 2026' ./new photos/2026
              ingest-cli put --draft import part-3.parquet events/2026/
              tar -c logs | ingest-cli put - backups/logs.tar
              ingest-cli put --stdin-from-command backups/db.sql -- pg_dump db
              ingest-cli put --min-age 2m --remove-source incoming scope/raw
              ingest-cli put --format zip scans.zip photos/scans
            """)

    @Argument(
        help: ArgumentHelp(
            "Files, directories or a pipe (- for standard input), followed by the destination.",
            valueName: "source"), completion: .file())
    var paths: [RawArgument]

    @Option(help: "Write to this draft instead of creating a version.")
    var draft: String?

    @OptionGroup var draftFlags: DraftWriteFlags
    @OptionGroup var edit: EditFlags

    @Flag(name: .shortAndLong, help: "Print only the summary, not every entry.")
    var quiet = false

    @OptionGroup var sourceFlags: SourceFlags
    @OptionGroup var feed: FeedFlags
    @OptionGroup var transferFlags: TransferFlags

    @Flag(help: "Send and store everything, even if the dataset already has it.")
    var noBase = false

    @Flag(help: "Read every file, even if the hash cache lists it as unchanged.")
    var rehash = false

    @OptionGroup(title: "CID options") var importFlags: ImportFlags
    @OptionGroup(title: "Storage options") var storageFlags: StorageFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    private var sources: [RawArgument] {
        Array(sourceFlags.stdinFromCommand ? paths.dropFirst() : paths.dropLast())
    }

    func validate() throws {
        guard paths.count >= 2 else {
            throw ValidationError(
                sourceFlags.stdinFromCommand
                    ? "specify a destination and a command, e.g. backups/db.sql -- pg_dump db"
                    : "specify a source and a destination, e.g. put cover.jpg photos/2025/")
        }
        try edit.validate(draft: draft)
        try draftFlags.validate(draft: draft)
        try sourceFlags.validate(sources, service)
        try feed.validate(sourceFlags, draft: draft)
        if sourceFlags.archive != nil, sources.count > 1, !sourceFlags.stdinFromCommand {
            throw ValidationError(
                "put one archive at a time; use --draft to commit several together")
        }
        if sourceFlags.format == .car, edit.dryRun {
            throw ValidationError("--format car cannot be combined with --dry-run")
        }
    }

    func run() async throws {
        let argument = sourceFlags.stdinFromCommand ? paths.first : paths.last
        guard var destination = argument.flatMap({ String(validating: $0.bytes, as: UTF8.self) })
        else {
            throw CommandOutcome(
                .local,
                "the destination is not valid UTF-8; end it with / to keep the source's name")
        }
        let rules = try sourceFlags.loadRules()
        var inputs = try sourceFlags.makeInputs(sources, ignoring: rules, areJoined: true)
        guard inputs.count == 1 else {
            throw CommandOutcome(
                .local, "the CAR files have different roots; put one root at a time")
        }
        defer { inputs[0].stream?.terminateCommand() }
        inputs[0].readsLargeFilesSerially = transferFlags.streams == 1
        let identity = try sourceFlags.identity(of: inputs[0], ignoring: rules, isWrapped: false)
        let feedOptions = try feed.options(for: inputs[0], isDryRun: edit.dryRun)
        try await service.withClient { client in
            let context = try makeContext(client)
            func prepare(_ input: AddInput, _ context: UploadContext) async throws -> DatasetPut {
                try await DatasetPut(
                    input, to: destination, draft: draft, options: try options(),
                    defaultProfile: ImportFlags.defaultProfile, identity: identity,
                    yieldsToLaterWrites: feed.overwrite, in: context)
            }
            if let feedOptions {
                destination = try await feedOptions.destination(
                    destination, of: inputs[0], in: context)
                return try await runFeed(inputs[0], feedOptions, context, preparing: prepare)
            }
            let put = try await prepare(inputs[0], context)
            let omissions =
                try await edit.dryRun ? preview(put, client) : upload(put, client).omissions
            if !edit.dryRun { SourceFlags.warnIfEmpty(inputs[0]) }
            if SourceFlags.report(omissions) { throw CommandOutcome(.partial, nil) }
        }
    }

    func options() throws -> [QueryItem] {
        let own = [QueryItem](nonEmpty: [
            "format": sourceFlags.uploadFormat, "message": edit.message,
            "if-version": edit.ifVersion?.description,
            "if-absent": feed.refusesReplacement ? "true" : nil,
            "replace": sourceFlags.replace ? "true" : nil,
            "temporary": draftFlags.temporary ? "true" : nil,
            "draft-id": draftFlags.identity?.description,
        ])
        return try importFlags.queryItems(defaultProfile: nil) + storageFlags.queryItems() + own
    }

    private var style: AddOutputStyle {
        edit.quieter || quiet || edit.dryRun
            ? .rootOnly : service.isJSON ? .json : .usual(isVerbose: transferFlags.verbose)
    }

    private func makeContext(_ client: ServiceClient) throws -> UploadContext {
        var context = try transferFlags.makeContext(
            client, ProgressBar(isWanted: transferFlags.progress))
        if noBase { context.base = .disabled }
        context.rehashes = rehash
        context.onEntry = style.printEntry
        return context
    }

    func upload(_ put: DatasetPut, _ client: ServiceClient) async throws -> SourceUpload.Outcome {
        let start = ContinuousClock.now
        let (outcome, result) = try await put.run()
        if !outcome.root.path.isEmpty { try style.printEntry(outcome.root) }
        try edit.print(result, service)
        try Console.shared.flush()
        if style.isSummary {
            try await TransferSummary.print(outcome, root: result.root, took: .now - start, client)
        } else if style == .full {
            for line in AddOutputStyle.lines(outcome.compression) {
                Console.shared.printError(line)
            }
        }
        if !put.target.exists { EditFlags.showCreation(by: result) }
        return outcome
    }

    func preview(_ put: DatasetPut, _ client: ServiceClient) async throws -> [WalkOmissions] {
        let (plan, omissions) = try await put.preview()
        let place = plan.dataset + ([".", "/"].contains(plan.path) ? "" : "/\(plan.path)")
        let verb = plan.action == .merge ? "merge into" : plan.action.rawValue
        let text =
            "would \(verb) \(place)\(plan.draft.map { " in draft \($0)" } ?? ""): \(plan.entry), "
            + "\(ByteCountText.text(Int(clamping: plan.bytes))) to send"
        try service.report(plan, as: edit.quieter ? plan.entry : text)
        var result = EditDocument(
            dataset: plan.dataset, draft: draft, changed: plan.action != .keep)
        result.isDryRun = true
        if !put.target.exists { EditFlags.showCreation(by: result) }
        return omissions
    }
}
