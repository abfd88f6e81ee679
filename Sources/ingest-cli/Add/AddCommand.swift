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
            Each path is a separate upload with its own root, unless -w wraps all paths in one \
            directory. If any file is unreadable, all such files are listed and nothing is sent. \
            CAR files with the same first root, or without one, are uploaded together.

            Symlinks are stored as symlinks, except with --dereference-symlinks, \
            --dereference-args or a trailing slash on an argument. Entries whose names start with \
            a dot are skipped unless --hidden is set. Sockets, FIFOs and devices inside a directory \
            are skipped with a warning and exit code 3.

            With --format tar or zip, the root is that of the unpacked archive, including its hidden \
            entries. Nothing is unpacked to disk.

            The client also computes the root and fails if the service's root differs. Rerun an \
            interrupted command to resume it (not possible for standard input and pipes). What is \
            stored is not sent again, even if the source has changed.

            Files that change during the upload are read again. One that keeps changing fails the \
            upload with exit code 6, unless --keep-going is set.

            With --name, each root becomes a numbered version of that dataset, unless it already is \
            the newest one. Omitted pin options follow the dataset's policy, except that a version \
            is permanent without --expire-in.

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
            "Number of paths to upload concurrently. Output may be interleaved; -Q prints the "
                + "roots in argument order."))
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
        let inputs = try makeInputs(ignoring: rules)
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
                    let target = try await targetDataset(for: inputs, parameters, context)
                    let plan = DryRun(
                        parameters: parameters, client: client, context: context,
                        policy: target.entry?.policy,
                        isJSON: service.isJSON, isSummary: style.isSummary)
                    return try await plan.run(inputs, bar: bar, SourceFlags.report)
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
        if wrapWithDirectory {
            items.append(QueryItem(name: "wrap-with-directory", value: "true"))
        }
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return try AddParameters(parsing: items, now: WallTime(seconds: Int64(now.tv_sec)))
    }

    private func makeInputs(ignoring rules: TypedFile?) throws -> [AddInput] {
        try sourceFlags.makeInputs(paths, ignoring: rules, areJoined: wrapWithDirectory).map {
            var input = $0
            input.preservesMode = importFlags.preserveMode
            input.preservesMtime = importFlags.preserveMtime
            input.readsLargeFilesSerially = transferFlags.streams == 1
            return input
        }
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
        let target = try await targetDataset(for: inputs, parameters, context)
        let (uploads, batch) = try await makeUploads(
            inputs, ignoring: rules,
            target.completing(parameters), target, context)
        let queue = UploadQueue(
            uploads: uploads, jobs: jobs, isConditional: pinFlags.ifVersion != nil, style: style,
            client: client,
            datasetWarnings: DatasetWarnings(
                client: client, name: parameters.pin.name, entry: target.entry))
        let isPartial: Bool
        do {
            isPartial = try await queue.run(SourceFlags.report)
        } catch let error as ClientError where error.errorCode == .versionConflict {
            batch?.forget(notify: Console.notify)
            throw error
        }
        batch?.forget(notify: Console.notify)
        if format != .car, style == .full { reportProfile(parameters) }
        if style.isSummary, parameters.pin.name.isEmpty {
            try Console.shared.printLine(
                "no dataset was named (--name), so find it with: ingest-cli pin ls")
        }
        return isPartial
    }

    private func targetDataset(
        for inputs: [AddInput], _ parameters: AddParameters, _ context: UploadContext
    ) async throws -> TargetDataset {
        do {
            let target = try await context.targetDataset(of: parameters.pin)
            if let warning = target.cidOptionsWarning(for: parameters) {
                Console.shared.warn(warning)
            }
            try await ReplacementWarning.show(
                for: inputs, parameters, replacing: target.entry, context.client)
            return target
        } catch ClientError.unreachable where dryRun {
            // The plan reports what it omits without a service.
            return TargetDataset()
        }
    }

    private func makeUploads(
        _ inputs: [AddInput], ignoring rules: TypedFile?, _ parameters: AddParameters,
        _ target: TargetDataset, _ context: UploadContext
    ) async throws -> ([SourceUpload], UploadBatch?) {
        var identities = try inputs.map { try identity(of: $0, ignoring: rules, context.client) }
        guard inputs.count > 1, target.hasNumberedVersions else {
            let uploads = zip(inputs, identities).map {
                SourceUpload($0, parameters, identity: $1, in: context)
            }
            return (uploads, nil)
        }
        // An upload that was opened outside the batch must not be resumed as a part of it.
        identities = identities.map { $0.isEmpty ? [] : $0 + ["batch of \(inputs.count)"] }
        for identity in identities { try await context.adoptSavedUpload(identity) }
        let batch = try UploadBatch(
            resuming: identities, after: target.entry?.latest,
            isConditional: pinFlags.ifVersion != nil && context.isResumable, notify: Console.notify)
        let uploads = inputs.indices.map {
            SourceUpload(
                inputs[$0], batch.parameters(parameters, ofUpload: $0), identity: identities[$0],
                in: context)
        }
        return (uploads, batch)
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
        of input: AddInput, ignoring rules: TypedFile?, _ client: ServiceClient
    ) throws -> [String] {
        guard case .trees = input.source else { return [] }
        let query = QueryString.encode(try importFlags.queryItems() + pinFlags.queryItems())
        return try [client.addressList, query]
            + sourceFlags.identity(of: input, ignoring: rules, isWrapped: wrapWithDirectory)
    }

    // MARK: Reporting

    private func reportProfile(_ parameters: AddParameters) {
        if quiet || quieter || service.isJSON { return }
        Console.shared.printError("profile \(parameters.profile.rawValue)")
    }
}
