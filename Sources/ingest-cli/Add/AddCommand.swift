import ArgumentParser
import FileImport
import Glibc
import ImportPipeline
import Importer
import IngestAPI
import IngestClient
import Multiformats
import PosixIO

struct AddCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add",
        abstract: "Upload files and directories.",
        discussion: """
            With --name or -w, several paths are wrapped in one directory. Otherwise each is a \
            separate upload with its own root. If any file is unreadable, all such files are listed \
            and nothing is sent. CAR files with the same first root, or without one, are uploaded \
            together.

            Dotfiles are included. Symlinks are stored as symlinks, except with \
            --dereference-symlinks, --dereference-args or a trailing slash on an argument. The exit \
            code is 3 if an entry is missing: a socket, FIFO or device inside a directory, or an \
            entry that moved while the source was read.

            With --format tar or zip, the root is that of the unpacked archive, including its \
            dotfiles. Nothing is unpacked to disk.

            The client computes the root, and the service verifies every block. Rerun an \
            interrupted command to resume it (not possible for standard input and pipes). What is \
            stored is not sent again, even if the source has changed.

            Files that change during the upload are read again. One that keeps changing fails the \
            upload with exit code 6, unless --keep-going is set.

            With --name, the root becomes a numbered version of that dataset, unless it already is \
            the newest one. Omitted pin options follow the dataset's policy, except that a version \
            is permanent without --expire-in. Without --profile, omitted CID options are those of \
            the newest version.

            With a base, only the blocks that it lacks are sent and stored, and the root is that of \
            a full upload. With --name, the default base is the newest version of that name.

            Examples:
              ingest-cli add --name photos ./photos
              ingest-cli add --name photos --message 'Add 2026' --if-version 1 ./photos
              tar -c logs | ingest-cli add -Q --expire-in 30d -
              ingest-cli add --name db --stdin-from-command -- pg_dump db
              ingest-cli add --format car dataset.car
              ingest-cli add --format tar --name logs logs.tar.gz
            """)

    @Argument(
        help: "Files, directories or pipes to upload; - for standard input.", completion: .file())
    var paths: [RawArgument]

    @Flag(name: [.customShort("w"), .long], help: "Wrap all paths in one directory.")
    var wrapWithDirectory = false

    @Flag(name: .shortAndLong, help: "Print CIDs only.")
    var quiet = false

    @Flag(name: [.customShort("Q"), .long], help: "Print only the root CID.")
    var quieter = false

    @OptionGroup var sourceFlags: SourceFlags
    @OptionGroup var transferFlags: TransferFlags

    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Number of separate uploads to run concurrently. Output may be interleaved; -Q prints "
                + "the roots in argument order."))
    var jobs = 1

    @Flag(
        help:
            "Print the root, and estimate the shards and what they would survive, without uploading."
    )
    var dryRun = false

    @Flag(help: "Compute the CIDs locally, without a service.")
    var onlyHash = false

    @OptionGroup(title: "CID options") var importFlags: ImportFlags
    @OptionGroup(title: "Version options") var versionFlags: VersionFlags
    @OptionGroup(title: "Pin options") var pinFlags: PinFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        try sourceFlags.validate(paths, service)
        if jobs < 1 || jobs > 64 { throw ValidationError("--jobs must be between 1 and 64") }
        if onlyHash && versionFlags.base != nil {
            throw ValidationError("--only-hash works offline; use --dry-run to compare with --base")
        }
        if onlyHash && dryRun {
            throw ValidationError("--only-hash and --dry-run cannot be combined")
        }
        if sourceFlags.archive != nil, wrapWithDirectory {
            throw ValidationError(
                "-w does not apply to archives; merge several with ingest-cli put")
        }
        if format == .car && (onlyHash || dryRun || wrapWithDirectory) {
            throw ValidationError(
                "--format car cannot be combined with --only-hash, --dry-run or -w")
        }
    }

    func run() async throws {
        let parameters = try addParameters()
        let rules = try sourceFlags.loadRules()
        let inputs = try makeInputs(ignoring: rules, parameters)
        defer { inputs.first?.stream?.terminateCommand() }
        // A single upload checks its own files while it measures them.
        if dryRun || inputs.count > 1 && !onlyHash {
            try SourceScan.check(inputs, report: Console.notify)
        }
        let bar = ProgressBar(isWanted: transferFlags.progress)
        let isPartial =
            if onlyHash {
                try await hash(inputs, parameters, bar)
            } else if dryRun {
                try await service.withClient { client in
                    var context = try makeContext(client, bar)
                    context.onEntry = { _ in }
                    let (target, completed) = try await targetDataset(
                        for: inputs, parameters, context)
                    let plan = DryRun(
                        parameters: completed, client: client, context: context,
                        policy: target.entry?.policy,
                        isJSON: service.isJSON, isSummary: style.isSummary)
                    return try await plan.run(
                        inputs.map { $0.reading(completed) }, bar: bar, SourceFlags.report)
                }
            } else {
                try await service.withClient { client in
                    try await upload(inputs, ignoring: rules, parameters, client, bar)
                }
            }
        if isPartial { throw CommandOutcome(.partial, nil) }
    }

    // MARK: What to add

    func addParameters() throws -> AddParameters {
        var items = try importFlags.queryItems() + pinFlags.queryItems()
        if format == .car { items = try pinFlags.queryItems() }
        items.append(QueryItem(name: "format", value: sourceFlags.uploadFormat))
        if isWrapped {
            items.append(QueryItem(name: "wrap-with-directory", value: "true"))
        }
        if sourceFlags.replace { items.append(QueryItem(name: "replace", value: "true")) }
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return try AddParameters(parsing: items, now: WallTime(seconds: Int64(now.tv_sec)))
    }

    private func makeInputs(ignoring rules: TypedFile?, _ parameters: AddParameters) throws
        -> [AddInput]
    {
        let inputs = try sourceFlags.makeInputs(paths, ignoring: rules, areJoined: isWrapped)
        guard inputs.count == 1 || !isNamed else {
            throw CommandOutcome(
                .local,
                "a version has one root, but these files have \(inputs.count); merge them with "
                    + "ingest-cli put --draft, or run one add for each version")
        }
        return inputs.map {
            var input = $0.reading(parameters)
            input.readsLargeFilesSerially = transferFlags.streams == 1
            return input
        }
    }

    private var isNamed: Bool { pinFlags.name?.isEmpty == false }

    /// A version has one root, so it holds several paths in a directory.
    private var isWrapped: Bool {
        wrapWithDirectory
            || isNamed && paths.count > 1 && format == .unixfs && !sourceFlags.stdinFromCommand
    }

    private var format: SourceFlags.Format { sourceFlags.format }

    private var style: AddOutputStyle {
        if service.isJSON { return .json }
        return quieter ? .rootOnly : quiet ? .quiet : .usual(isVerbose: transferFlags.verbose)
    }

    // MARK: Adding

    private func hash(
        _ inputs: [AddInput], _ parameters: AddParameters, _ bar: ProgressBar
    ) async throws -> Bool {
        let workshop = try ImportWorkshop()
        var isPartial = false
        for input in inputs {
            let log = EntryLog(style.printEntry)
            let meter = ProgressMeter(phase: "hashing")
            let job = LocalImport(
                input: input,
                pipeline: try workshop.makePipeline(try parameters.importOptions(), sink: log),
                meter: meter)
            // Walking first would cost more than the bar is worth here.
            let (root, omissions) = try await bar.showing(meter, totalByteCount: nil, job.run)
            try log.closeBefore(root)
            try Console.shared.printLines(style.line(root))
            if SourceFlags.report(omissions) { isPartial = true }
        }
        reportProfile(parameters)
        return isPartial
    }

    private func upload(
        _ inputs: [AddInput], ignoring rules: TypedFile?, _ parameters: AddParameters,
        _ client: ServiceClient, _ bar: ProgressBar
    ) async throws -> Bool {
        var context = try makeContext(client, bar)
        context.jobCount = min(jobs, inputs.count)
        let (target, completed) = try await targetDataset(for: inputs, parameters, context)
        let inherited = completed.inheritedIdentity(after: parameters)
        let uploads = try inputs.map {
            let identity = try identity(of: $0, ignoring: rules, inherited: inherited, client)
            return SourceUpload($0.reading(completed), completed, identity: identity, in: context)
        }
        let queue = UploadQueue(
            inputs: inputs, uploads: uploads, jobs: jobs, style: style, client: client,
            datasetWarnings: DatasetWarnings(
                client: client, name: parameters.pin.name, entry: target.entry))
        let isPartial = try await queue.run(SourceFlags.report)
        if format != .car, style == .full { reportProfile(completed) }
        if style.isSummary, parameters.pin.name.isEmpty {
            try Console.shared.printLine(
                "no dataset was named (--name), so find it with: ingest-cli pin ls")
        }
        return isPartial
    }

    /// - Returns: Also the parameters with what they inherit from the dataset.
    private func targetDataset(
        for inputs: [AddInput], _ parameters: AddParameters, _ context: UploadContext
    ) async throws -> (TargetDataset, AddParameters) {
        do {
            let target = try await context.targetDataset(of: parameters.pin)
            let completed = try target.completing(
                parameters, hasProfile: importFlags.profile != nil)
            if let warning = target.cidOptionsWarning(for: completed) {
                Console.shared.warn(warning)
            }
            for input in inputs {
                try await context.checkReplacement(of: target, by: input, completed)
            }
            return (target, completed)
        } catch ClientError.unreachable where dryRun {
            // The plan reports what it omits without a service.
            return (TargetDataset(), parameters)
        }
    }

    private func makeContext(_ client: ServiceClient, _ bar: ProgressBar) throws -> UploadContext {
        var context = try transferFlags.makeContext(client, bar)
        context.base = versionFlags.uploadBase
        context.rehashes = versionFlags.rehash
        context.onEntry = style.printEntry
        return context
    }

    /// Adds with the same words are the same: where, what and how.
    private func identity(
        of input: AddInput, ignoring rules: TypedFile?, inherited: [String], _ client: ServiceClient
    ) throws -> [String] {
        guard case .trees = input.source else { return [] }
        let query = QueryString.encode(try importFlags.queryItems() + pinFlags.queryItems())
        return try [client.addressList, query]
            + sourceFlags.identity(of: input, ignoring: rules, isWrapped: isWrapped) + inherited
    }

    // MARK: Reporting

    private func reportProfile(_ parameters: AddParameters) {
        if quiet || quieter || service.isJSON { return }
        Console.shared.printError("profile \(parameters.profile.rawValue)")
    }
}

extension AddInput {
    fileprivate func reading(_ parameters: AddParameters) -> AddInput {
        var input = self
        input.readAttributes(for: parameters.overrides)
        return input
    }
}
