import ArgumentParser
import FileImport
import IngestClient

/// Options of `put` for a folder that programs keep writing to.
struct FeedFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Leave out files that have changed within this time, e.g. 2m, or are open for writing.",
            valueName: "duration"))
    var minAge: String?

    @Flag(
        help: ArgumentHelp(
            "Delete each file once a version has it, unless it has changed or is open for writing. "
                + "Directories stay."))
    var removeSource = false

    @Flag(help: "With --remove-source, replace files that have other content in the dataset.")
    var overwrite = false

    /// The option that is in use, for messages.
    private var name: String? { removeSource ? "--remove-source" : minAge.map { _ in "--min-age" } }

    /// Otherwise the only copy of a file would be in an older version, which retention removes.
    var refusesReplacement: Bool { removeSource && !overwrite }

    func validate(_ source: SourceFlags, draft: String?) throws {
        if overwrite, !removeSource {
            throw ValidationError("--overwrite requires --remove-source")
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
    func select(from input: AddInput, isDryRun: Bool, report: @escaping (String) -> Void)
        async throws -> SettledFiles?
    {
        guard let name else { return nil }
        guard input.stream == nil else {
            throw CommandOutcome(.local, "\(name) applies to files and directories, not to a pipe")
        }
        let age = try minAge.map { try FlagValue.duration($0, flag: "--min-age") }
        if let age, age < .seconds(1) {
            throw CommandOutcome(.local, "--min-age must be at least 1s")
        }
        if removeSource, !isDryRun { try SourceRemoval.recover(in: input) }
        return try await SettledFiles(of: input, minimumAge: age, report: report)
    }
}
