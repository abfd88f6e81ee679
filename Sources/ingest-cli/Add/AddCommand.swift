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

            The client also computes the root and fails if the service's root differs. Rerun an \
            interrupted command to resume it (not possible for standard input and pipes).

            With --name, each root becomes a numbered version of that dataset, unless it already is \
            the newest one. Omitted pin options follow the dataset's policy, except that a version \
            is permanent without --expire-in.

            With a base, only the blocks that it lacks are sent and stored, and the root is that of \
            a full upload. With --name, the default base is the newest version of that name.

            Examples:
              ingest-cli add --name photos --rmin 2 --rmax 2 ./photos
              ingest-cli add --name photos --message 'Add 2026' --if-version 1 ./photos
              tar -c logs | ingest-cli add -Q --expire-in 30d -
              ingest-cli add --format car dataset.car
            """)

    enum Resume: String, ExpressibleByArgument, CaseIterable {
        case auto, never
    }

    @Argument(
        help: "Files, directories or pipes to upload; - for standard input.", completion: .file())
    var paths: [RawArgument]

    @Flag(
        name: .shortAndLong, help: "Accepted for compatibility. Directories are always recursive.")
    var recursive = false

    @Flag(name: [.customShort("w"), .long], help: "Wrap all paths in one directory.")
    var wrapWithDirectory = false

    @Flag(name: .shortAndLong, help: "Print CIDs only.")
    var quiet = false

    @Flag(name: [.customShort("Q"), .long], help: "Print only the root CID.")
    var quieter = false

    @Flag(name: [.customShort("H"), .long], help: "Include entries whose names start with a dot.")
    var hidden = false

    @Option(
        name: .long, parsing: .singleValue,
        help: "Skip entries that match this .gitignore pattern. Repeatable.")
    var ignore: [RawArgument] = []

    @Option(help: "File of .gitignore patterns, one per line.", completion: .file())
    var ignoreRulesPath: RawArgument?

    @Flag(help: "Follow symlinks that are given as arguments.")
    var dereferenceArgs = false

    @Flag(help: "Follow all symlinks and store their targets. Broken links and cycles are errors.")
    var dereferenceSymlinks = false

    @Option(help: "File name for data read from standard input or a pipe.")
    var stdinName: RawArgument?

    @Option(help: "Input format: unixfs for files and directories, car for CAR files.")
    var format = ContentFormat.unixfs

    @Option(
        help: ArgumentHelp(
            "auto: retry after failures and resume an open upload with the same source, options "
                + "and service. never: send a single request without retries."))
    var resume = Resume.auto

    @Option(
        help: ArgumentHelp(
            "How long to retry without progress, e.g. 90s or 1h. Default: 10m, but fail "
                + "immediately if the service is unreachable at the start."))
    var retryFor: String?

    @Option(help: "Maximum upload rate in bytes per second, e.g. 500KiB or 20MB.")
    var limitUpload: String?

    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Number of paths to upload concurrently. Output may be interleaved; -Q prints the "
                + "roots in argument order."))
    var jobs = 1

    @Flag(help: "Print the root, shards and planned peers without uploading.")
    var dryRun = false

    @Flag(help: "Compute the CIDs locally, without a service.")
    var onlyHash = false

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup(title: "CID options") var importFlags: ImportFlags
    @OptionGroup(title: "Version options") var versionFlags: VersionFlags
    @OptionGroup(title: "Pin options") var pinFlags: PinFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        let standardInputReaders =
            (paths + [ignoreRulesPath, service.tokenFile, service.caFile].compactMap { $0 })
            .filter(StreamInput.isStandardInput)
        if standardInputReaders.count > 1 {
            throw ValidationError("standard input can be read only once")
        }
        if paths.count > 1, paths.contains(where: \.isStandardStream) {
            throw ValidationError("- (standard input) cannot be combined with other paths")
        }
        if let stdinName, !PathSafety.isComponent(stdinName.bytes) {
            throw ValidationError("--stdin-name must be a file name without a directory")
        }
        if jobs < 1 || jobs > 64 { throw ValidationError("--jobs must be between 1 and 64") }
        if onlyHash && versionFlags.base != nil {
            throw ValidationError("--only-hash works offline; use --dry-run to compare with --base")
        }
        if onlyHash && dryRun {
            throw ValidationError("--only-hash and --dry-run cannot be combined")
        }
        if format == .car && (onlyHash || dryRun || wrapWithDirectory) {
            throw ValidationError(
                "--format car cannot be combined with --only-hash, --dry-run or -w")
        }
    }

    func run() async throws {
        let parameters = try addParameters()
        // Once: it may be a pipe.
        let rules = try ignoreRulesPath.map { try TypedFile($0) }
        let inputs = try makeInputs(ignoring: rules)
        // A single upload checks its own files while it measures them.
        if dryRun || inputs.count > 1 && !onlyHash {
            try SourceScan.check(inputs, report: Console.notify)
        }
        let bar = ProgressBar(isWanted: progress)
        let isPartial =
            if onlyHash {
                try await hash(inputs, parameters, bar)
            } else if dryRun {
                try await service.withClient { client in
                    var context = try makeContext(client, bar)
                    context.onEntry = { _ in }
                    let target = try await targetDataset(parameters, context)
                    let plan = DryRun(
                        parameters: parameters, client: client, context: context,
                        policy: target.entry?.policy,
                        isJSON: service.isJSON)
                    return try await plan.run(inputs, bar: bar, report)
                }
            } else {
                try await service.withClient { client in
                    try await upload(inputs, ignoring: rules?.bytes, parameters, client, bar)
                }
            }
        if isPartial { throw CommandOutcome(.partial, nil) }
    }

    // MARK: What to add

    func addParameters() throws -> AddParameters {
        var items = try importFlags.queryItems() + pinFlags.queryItems()
        if format == .car { items = try pinFlags.queryItems() }
        items.append(QueryItem(name: "format", value: format.rawValue))
        if wrapWithDirectory {
            items.append(QueryItem(name: "wrap-with-directory", value: "true"))
        }
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return try AddParameters(parsing: items, now: WallTime(seconds: Int64(now.tv_sec)))
    }

    private func makeInputs(ignoring rules: TypedFile?) throws -> [AddInput] {
        var input = AddInput(source: .trees([]))
        input.followsArguments = followsArguments
        input.followsSymlinks = dereferenceSymlinks
        input.includesHidden = hidden
        input.preservesMode = importFlags.preserveMode
        input.preservesMtime = importFlags.preserveMtime
        if let rules {
            for warning in try input.rules.add(file: rules) { Console.shared.warn(warning) }
        }
        for pattern in ignore { input.rules.add(line: pattern.bytes) }
        let groups =
            format == .car
            ? ArchivePart.groups(paths) : wrapWithDirectory ? [paths] : paths.map { [$0] }
        return try groups.map { group in
            input.source = try source(of: group)
            return input
        }
    }

    private var followsArguments: Bool { dereferenceArgs || dereferenceSymlinks || format == .car }

    private func source(of paths: [RawArgument]) throws -> AddInput.Source {
        let pipe = paths.first { StreamInput.isStream($0, followingLinks: followsArguments) }
        guard let pipe else { return .trees(try paths.map(AddInput.tree)) }
        guard paths.count == 1 else {
            throw CommandOutcome(
                .local,
                "-w cannot combine the pipe \(pipe) with other paths; save it to a file or omit -w")
        }
        let ownName = pipe.isStandardStream ? nil : try AddInput.tree(pipe).name
        return .stream(StreamInput(pipe), name: stdinName?.bytes ?? ownName)
    }

    private var style: AddOutputStyle {
        service.isJSON ? .json : quieter ? .rootOnly : quiet ? .quiet : .full
    }

    // MARK: Adding

    private func hash(
        _ inputs: [AddInput], _ parameters: AddParameters, _ bar: ProgressBar
    ) async throws -> Bool {
        let workshop = try ImportWorkshop()
        var isPartial = false
        for input in inputs {
            let log = EntryLog(style.printEntry)
            let meter = ProgressMeter()
            let job = LocalImport(
                input: input,
                pipeline: try workshop.makePipeline(try parameters.importOptions(), sink: log),
                meter: meter)
            // Walking first would cost more than the bar is worth here.
            let (root, omissions) = try await bar.showing(meter, totalByteCount: nil, job.run)
            try log.closeBefore(root)
            try Console.shared.printLines(style.line(root))
            if report(omissions) { isPartial = true }
        }
        reportProfile(parameters)
        return isPartial
    }

    private func upload(
        _ inputs: [AddInput], ignoring rules: [UInt8]?, _ parameters: AddParameters,
        _ client: ServiceClient, _ bar: ProgressBar
    ) async throws -> Bool {
        let context = try makeContext(client, bar)
        let target = try await targetDataset(parameters, context)
        let uploads = try makeUploads(
            inputs, ignoring: rules,
            target.recordingCIDOptions(in: parameters), target, context)
        let isPartial = try await UploadQueue(
            uploads: uploads, jobs: jobs, isConditional: pinFlags.ifVersion != nil, style: style,
            replicaWarning: ReplicaWarning(client: client, pin: parameters.pin),
            datasetWarnings: DatasetWarnings(
                client: client, name: parameters.pin.name, previous: target.entry?.latest)
        ).run(report)
        if format != .car { reportProfile(parameters) }
        return isPartial
    }

    private func targetDataset(_ parameters: AddParameters, _ context: UploadContext) async throws
        -> TargetDataset
    {
        do {
            let target = try await context.targetDataset(of: parameters.pin)
            if let warning = target.cidOptionsWarning(for: parameters) {
                Console.shared.warn(warning)
            }
            return target
        } catch ClientError.unreachable where dryRun {
            // The plan reports what it omits without a service.
            return TargetDataset()
        }
    }

    private func makeUploads(
        _ inputs: [AddInput], ignoring rules: [UInt8]?, _ parameters: AddParameters,
        _ target: TargetDataset, _ context: UploadContext
    ) throws -> [SourceUpload] {
        var identities = try inputs.map { try identity(of: $0, ignoring: rules, context.client) }
        guard inputs.count > 1, target.hasNumberedVersions else {
            return zip(inputs, identities).map {
                SourceUpload($0, parameters, identity: $1, in: context)
            }
        }
        // An upload that was opened outside the batch must not be resumed as a part of it.
        identities = identities.map { $0.isEmpty ? [] : $0 + ["batch of \(inputs.count)"] }
        let batch = UploadBatch(resuming: identities, after: target.entry?.latest)
        return inputs.indices.map {
            SourceUpload(
                inputs[$0], batch.parameters(parameters, ofUpload: $0), identity: identities[$0],
                in: context)
        }
    }

    private func makeContext(_ client: ServiceClient, _ bar: ProgressBar) throws -> UploadContext {
        var context = try UploadContext(
            client, retryDuration: retryFor.map { try FlagValue.duration($0, flag: "--retry-for") },
            bytesPerSecond: limitUpload.map { try FlagValue.rate($0, flag: "--limit-upload") },
            notify: Console.notify)
        context.isResumable = resume == .auto
        context.base = versionFlags.uploadBase
        context.rehashes = versionFlags.rehash
        context.progress = bar
        context.onEntry = style.printEntry
        return context
    }

    /// Adds with the same words are the same: where, what and how.
    private func identity(
        of input: AddInput, ignoring rules: [UInt8]?, _ client: ServiceClient
    ) throws -> [String] {
        guard case .trees = input.source else { return [] }
        let rules = rules.map { [String(decoding: $0, as: UTF8.self)] }
        var words: [String] = [
            client.address,
            QueryString.encode(try importFlags.queryItems() + pinFlags.queryItems()),
            "\(hidden) \(dereferenceArgs) \(wrapWithDirectory)",
        ]
        if format == .car { words.append("car") }
        if dereferenceSymlinks { words.append("--dereference-symlinks") }
        words += ignore.map(\.encoded)
        words += ["rules"] + (rules ?? []) + ["paths"]
        return words + (try input.absolutePaths())
    }

    // MARK: Reporting

    private func reportProfile(_ parameters: AddParameters) {
        if quiet || quieter || service.isJSON { return }
        Console.shared.printError("profile \(parameters.profile.rawValue)")
    }

    /// - Returns: Whether something was left out that nobody asked to leave out.
    private func report(_ omissions: [WalkOmissions]) -> Bool {
        let hiddenCount = omissions.reduce(0) { $0 + $1.hiddenCount }
        if hiddenCount > 0 {
            Console.shared.printError(
                "ingest-cli: \(hiddenCount) hidden \(hiddenCount == 1 ? "entry was" : "entries were")"
                    + " skipped; use --hidden to include hidden entries")
        }
        let formatPaths = omissions.flatMap { $0.formatPaths.values.sorted() }
        if !formatPaths.isEmpty {
            Console.shared.warn(
                "the Zarr data is unreadable without its hidden files, such as "
                    + "\(formatPaths.joined(separator: ", ")); add it with --hidden")
        }
        for path in omissions.flatMap(\.clientPaths) {
            Console.notify("skipped \(path): it holds the cache or resume state of ingest-cli")
        }
        let special = omissions.flatMap(\.specialPaths)
        for path in special {
            Console.shared.printError(
                "ingest-cli: skipped \(path): it is a socket, FIFO or device; "
                    + "exclude it with --ignore to suppress this warning")
        }
        return !special.isEmpty
    }
}
