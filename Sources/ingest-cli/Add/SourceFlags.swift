import ArgumentParser
import FileImport
import IngestClient
import Synchronization

/// Options of `add` and `put` that select what is read.
struct SourceFlags: ParsableArguments {
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case unixfs, car, tar, zip
    }

    @Flag(
        name: .shortAndLong, help: "Accepted for compatibility. Directories are always recursive.")
    var recursive = false

    @Flag(
        name: [.customShort("H"), .long],
        help: "Accepted for compatibility. Dotfiles are included by default.")
    var hidden = false

    @Flag(help: "Skip entries whose names start with a dot.")
    var noHidden = false

    @Option(
        name: [.long, .customLong("exclude")], parsing: .singleValue,
        help: "Skip entries that match this .gitignore pattern. Repeatable.")
    var ignore: [RawArgument] = []

    @Option(help: "File of .gitignore patterns, one per line.", completion: .file())
    var ignoreRulesPath: RawArgument?

    @Flag(help: "Follow symlinks that are given as arguments.")
    var dereferenceArgs = false

    @Flag(
        inversion: .prefixedNo,
        help: ArgumentHelp(
            "Follow all symlinks and store their targets; broken links and cycles are errors. "
                + "Default: store the links, unless the source has no files but those behind them.")
    )
    var dereferenceSymlinks: Bool?

    @Option(help: "File name for data read from standard input or a pipe.")
    var stdinName: RawArgument?

    @Flag(
        help: ArgumentHelp(
            "Run the command that follows -- and upload its output. Nothing is stored unless it "
                + "exits with 0."))
    var stdinFromCommand = false

    @Flag(
        help: ArgumentHelp(
            "Let an empty pipe or a source without files replace content, and, with add, a single "
                + "file replace a directory."))
    var replace = false

    @Flag(help: "Refuse an empty pipe or standard input even if it would replace nothing.")
    var failIfEmpty = false

    @Option(
        help: ArgumentHelp(
            "Input format: unixfs for files and directories, car for CAR files, tar (plain, gzip, "
                + "zstd, xz or bzip2) or zip for an archive to unpack."))
    var format = Format.unixfs

    static var maxExpansionHelp: ArgumentHelp {
        ArgumentHelp(
            "Refuse an archive that unpacks to more than this many times its size plus 1 GiB; 0 for "
                + "no limit. Default: 200.", valueName: "ratio")
    }

    @Option(help: Self.maxExpansionHelp)
    var maxExpansion: Int?

    static var nameEncodingHelp: ArgumentHelp {
        ArgumentHelp(
            "Encoding of the names in a zip that are not marked as UTF-8, such as cp932 or gbk.",
            valueName: "encoding")
    }

    @Option(help: Self.nameEncodingHelp)
    var nameEncoding: String?

    /// An archive is read several times.
    private static let hasWarned = Atomic(false)

    @Flag(
        help: ArgumentHelp(
            "If an entry keeps changing or cannot be read, keep its previous version or leave it "
                + "out, name it, and exit with code 3."))
    var keepGoing = false

    /// A zip is imported with the options of a tar.
    var uploadFormat: String { archive == nil ? format.rawValue : "tar" }

    var archive: ArchiveOptions? {
        ArchiveOptions.Format(rawValue: format.rawValue).map {
            var options = ArchiveOptions($0, maxExpansion: maxExpansion)
            options.nameEncoding = nameEncoding
            options.warn = {
                if !Self.hasWarned.exchange(true, ordering: .relaxed) { Console.shared.warn($0) }
            }
            return options
        }
    }

    func validate(_ paths: [RawArgument], _ service: ServiceOptions) throws {
        let paths = stdinFromCommand ? [] : paths
        let standardInputReaders =
            (paths + [ignoreRulesPath, service.tokenFile, service.caFile].compactMap { $0 })
            .filter(StreamInput.isStandardInput)
        if standardInputReaders.count > 1 {
            throw ValidationError("standard input can be read only once")
        }
        if paths.count > 1, paths.contains(where: \.isStandardStream) {
            throw ValidationError("- (standard input) cannot be combined with other paths")
        }
        if let maxExpansion, maxExpansion < 0 || archive == nil {
            throw ValidationError("--max-expansion must be 0 or more, with --format tar or zip")
        }
        if let nameEncoding {
            guard format == .zip else {
                throw ValidationError("--name-encoding requires --format zip")
            }
            try ArchiveOptions.check(nameEncoding: nameEncoding)
        }
        if hidden, noHidden { throw ValidationError("--hidden and --no-hidden cannot be combined") }
        if noHidden, format != .unixfs {
            throw ValidationError(
                "--no-hidden applies to directories; for a tar or zip, use --exclude '.*'")
        }
        if archive != nil, followsSymlinks {
            throw ValidationError("--dereference-symlinks does not apply to archives")
        }
        if keepGoing, format != .unixfs {
            throw ValidationError("--keep-going applies to files and directories, not to archives")
        }
        if let stdinName, !PathSafety.isComponent(stdinName.bytes) {
            throw ValidationError("--stdin-name must be a file name without a directory")
        }
    }

    /// Call it once, because the file may be a pipe.
    func loadRules() throws -> TypedFile? { try ignoreRulesPath.map { try TypedFile($0) } }

    /// - Parameter areJoined: All files and directories are one upload.
    func makeInputs(_ paths: [RawArgument], ignoring rules: TypedFile?, areJoined: Bool) throws
        -> [AddInput]
    {
        var input = AddInput(source: .trees([]))
        input.archive = archive
        if keepGoing { input.live = LiveFiles(keepsGoing: true) }
        input.followsArguments = followsArguments
        input.followsSymlinks = followsSymlinks
        input.keepsOutwardLinks = dereferenceSymlinks == false
        input.includesHidden = !noHidden
        input.rules = try IgnorePatterns.load(file: rules, arguments: ignore).rules
        if stdinFromCommand {
            input.source = .stream(
                StreamInput(producer: Producer(paths), refusesEmpty: failIfEmpty),
                name: stdinName?.bytes)
            return [input]
        }
        let groups =
            format == .car
            ? ArchivePart.groups(paths) : areJoined ? [paths] : paths.map { [$0] }
        let inputs = try groups.map { group in
            input.source = try source(of: group)
            return input
        }
        input.source = .trees(inputs.flatMap(\.trees))
        try refusePatterns(thatRepeatAPathOf: input)
        return inputs
    }

    /// Such a pattern would upload the very files that it was meant to keep back.
    private func refusePatterns(thatRepeatAPathOf input: AddInput) throws {
        for pattern in ignore {
            guard let (directory, meant) = input.correction(of: pattern) else { continue }
            throw CommandOutcome(
                .local,
                "--exclude '\(pattern)' skips nothing, because patterns are relative to "
                    + "\(directory); write '\(meant)'")
        }
    }

    /// What distinguishes a source from others when an upload is resumed.
    func identity(of input: AddInput, ignoring rules: TypedFile?, isWrapped: Bool) throws
        -> [String]
    {
        // --no-hidden is no part of it: like any change of the source, it keeps the stored shards.
        var words = ["\(hidden) \(dereferenceArgs) \(isWrapped)"]
        if format != .unixfs { words.append(format.rawValue) }
        if followsSymlinks { words.append("--dereference-symlinks") }
        if let nameEncoding { words += ["--name-encoding", nameEncoding] }
        words += ignore.map(\.encoded) + ["rules"]
        if let rules { words.append(String(decoding: rules.bytes, as: UTF8.self)) }
        return try words + ["paths"] + input.absolutePaths()
    }

    /// Call it after the upload. A producer that fails usually writes nothing.
    static func warnIfEmpty(_ input: AddInput) {
        guard let stream = input.stream, stream.isEmpty else { return }
        Console.shared.warn(
            "\(stream.name) was empty, so an empty file was stored; check the command that "
                + "writes it, and use --fail-if-empty to refuse such input")
    }

    /// - Returns: Whether something was left out that nobody asked to leave out.
    static func report(_ omissions: [WalkOmissions]) -> Bool {
        for warning in omissions.flatMap(\.warnings.messages) { Console.shared.warn(warning) }
        for path in omissions.flatMap(\.clientPaths) {
            Console.notify("skipped \(path): it holds the cache or resume state of ingest-cli")
        }
        for path in omissions.flatMap(\.specialPaths) {
            Console.shared.printError(
                "ingest-cli: skipped \(path): it is a socket, FIFO or device; "
                    + "exclude it with --ignore to suppress this warning")
        }
        let unnamedCount = omissions.reduce(0) { $0 + $1.unnamedSpecialCount }
        if unnamedCount > 0 {
            Console.notify("skipped \(unnamedCount) more sockets, FIFOs or devices")
        }
        for path in omissions.flatMap(\.vanishedPaths) {
            Console.shared.warn("\(path) was removed or renamed while the source was read")
        }
        for walk in omissions { report(walk.moved) }
        for failure in omissions.flatMap(\.failures) {
            let action = failure.isKept ? "kept the previous version of" : "skipped"
            Console.notify("\(action) \(failure.path): \(failure.reason)")
        }
        return omissions.contains(where: \.isPartial)
    }

    private static func report(_ moved: MovedEntries) {
        func list(_ paths: MovedEntries.Paths) -> String {
            paths.first.joined(separator: ", ")
                + (paths.otherCount > 0 ? " and \(paths.otherCount) more" : "")
        }
        let advice = "run the command again, or add a snapshot of the source"
        if !moved.missed.first.isEmpty {
            Console.notify(
                "not stored, because of a move to a directory that had been read already: "
                    + "\(list(moved.missed)); \(advice)")
        }
        if !moved.unsettled.first.isEmpty {
            Console.notify(
                "\(list(moved.unsettled)) kept changing while the source was read, so entries that "
                    + "moved may be missing; \(advice)")
        }
    }

    private var followsSymlinks: Bool { dereferenceSymlinks == true }

    private var followsArguments: Bool {
        dereferenceArgs || followsSymlinks || format != .unixfs
    }

    private func source(of paths: [RawArgument]) throws -> AddInput.Source {
        let pipe = paths.first { StreamInput.isStream($0, followingLinks: followsArguments) }
        guard let pipe else { return .trees(try paths.map(AddInput.tree)) }
        guard paths.count == 1 else {
            throw CommandOutcome(
                .local,
                "cannot combine the pipe \(pipe) with other paths; save it to a file or upload it alone"
            )
        }
        let ownName = pipe.isStandardStream ? nil : try AddInput.tree(pipe).name
        return .stream(
            StreamInput(pipe, refusesEmpty: failIfEmpty), name: stdinName?.bytes ?? ownName)
    }
}
