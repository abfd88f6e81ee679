import ArgumentParser
import IngestClient

/// Options of `add` and `put` that control how data is sent.
struct TransferFlags: ParsableArguments {
    enum Resume: String, ExpressibleByArgument, CaseIterable {
        case auto, never
    }

    @Option(
        help: ArgumentHelp(
            "auto: retry after failures and resume an open upload with the same source, options "
                + "and service. never: fail at the first error, and keep nothing for a rerun."))
    var resume = Resume.auto

    @Option(
        help: ArgumentHelp(
            "How long to retry without progress, e.g. 90s or 1h. Default: 10m, but fail "
                + "immediately if the service is unreachable at the start."))
    var retryFor: String?

    @Option(help: "Maximum upload rate of all streams in bytes per second, e.g. 500KiB or 20MB.")
    var limitUpload: String?

    @Option(
        help: ArgumentHelp(
            "The most connections that send a large source, 1 to 64. Each needs 16 MiB of memory. "
                + "With 1, large files are also read sequentially. Default: more are opened while "
                + "that raises the rate.", valueName: "count"))
    var streams: Int?

    @Flag(
        inversion: .prefixedNo,
        help: "Show a progress bar, or a line per minute in a pipe. Default: on a terminal.")
    var progress: Bool?

    @Flag(name: .shortAndLong, help: "List every entry on a terminal too, as in a pipe or a file.")
    var verbose = false

    func validate() throws {
        if let streams, !(1...64).contains(streams) {
            throw ValidationError("--streams must be between 1 and 64")
        }
    }

    func makeContext(_ client: ServiceClient, _ bar: ProgressBar) throws -> UploadContext {
        var context = try UploadContext(
            client, retryDuration: retryFor.map { try FlagValue.duration($0, flag: "--retry-for") },
            bytesPerSecond: limitUpload.map { try FlagValue.rate($0, flag: "--limit-upload") },
            notify: Console.notify)
        if resume == .never { context.disableResuming() }
        context.streamCount = streams
        context.progress = bar
        return context
    }
}
