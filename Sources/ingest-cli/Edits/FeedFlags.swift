import ArgumentParser
import FileImport
import IngestClient

/// Options of `put` for a folder that programs keep writing to.
struct FeedFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Leave files for a later run if they have changed within this time, e.g. 2m, or are "
                + "open for writing. Without it, --remove-source requires 15s, waits up to a minute "
                + "for that, and names the files that it leaves.",
            valueName: "duration"))
    var minAge: String?

    @Flag(
        help: ArgumentHelp(
            "Delete each file once a version has it, unless it has changed or is open for writing. "
                + "Directories stay."))
    var removeSource = false

    @Flag(help: "With --remove-source, replace files that have other content in the dataset.")
    var overwrite = false

    @Flag(
        help: ArgumentHelp(
            "With --min-age or --remove-source, also take files that have the temporary names of "
                + "other programs, such as *.part, *.tmp and .~tmp~."))
    var includeTemporary = false

    /// The option that is in use, for messages.
    private var name: String? { removeSource ? "--remove-source" : minAge.map { _ in "--min-age" } }

    /// Otherwise the only copy of a file would be in an older version, which retention removes.
    var refusesReplacement: Bool { removeSource && !overwrite }

    func validate(_ source: SourceFlags, draft: String?) throws {
        if overwrite, !removeSource {
            throw ValidationError("--overwrite requires --remove-source")
        }
        if includeTemporary, name == nil {
            throw ValidationError("--include-temporary requires --min-age or --remove-source")
        }
        guard let name else { return }
        if removeSource, draft != nil {
            throw ValidationError(
                "--remove-source cannot be combined with --draft, because a draft can be discarded")
        }
        if source.format != .unixfs || source.stdinFromCommand {
            throw ValidationError("\(name) applies to files and directories")
        }
        if source.dereferenceArgs || source.dereferenceSymlinks == true {
            throw ValidationError("\(name) does not follow symlinks; specify their targets")
        }
    }

    /// - Returns: `nil` if the put takes its whole source.
    func options(for input: AddInput, isDryRun: Bool) throws -> FeedOptions? {
        guard let name else { return nil }
        guard input.stream == nil else {
            throw CommandOutcome(.local, "\(name) applies to files and directories, not to a pipe")
        }
        var options = FeedOptions()
        options.minimumAge = try minAge.map { try FlagValue.duration($0, flag: "--min-age") }
        options.removesSource = removeSource
        options.overwrites = overwrite
        options.includesTemporary = includeTemporary
        options.isDryRun = isDryRun
        return options
    }
}
