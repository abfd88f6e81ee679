import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

struct MirrorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mirror", abstract: "Copy datasets and pins to another cluster.",
        discussion: """
            Versions keep their order, tags, messages, times, metadata and expiry, and their numbers \
            unless the destination has used them. A version transfers only the blocks that the \
            destination's newest one lacks. Drafts are not copied, and nothing is removed. Rerun an \
            interrupted command to resume it. The exit code is 3 if some pins fail, or if a dataset \
            has uncommitted S3 objects and no automatic commit is on schedule.

            If the source has nothing new, the destination keeps its newest version. If both sides \
            have changed, the destination's own newest version is tagged first, and the exit code is 3.

            Examples:
              ingest-cli mirror --from https://a:9094 --to https://b:9094 photos
              ingest-cli mirror --from https://a:9094 --to https://b:9094 --dry-run photos@7
            """)

    @Argument(help: "Datasets, versions (NAME@7, NAME@TAG) or root CIDs. Default: all pins.")
    var names: [String] = []

    @Option(help: "URL of the source, or the URLs of several of its servers separated by commas.")
    var from: String

    @Option(help: "URL of the destination, or the URLs of several of its servers.")
    var to: String

    @Option(help: "File with a token of the source, with the read scope.", completion: .file())
    var fromTokenFile: RawArgument?

    @Option(
        help: "File with a token of the destination, with the read and ingest scopes.",
        completion: .file())
    var toTokenFile: RawArgument?

    @Option(help: "Certificates to trust for the source. Default: --ca-file.", completion: .file())
    var fromCaFile: RawArgument?

    @Option(
        help: "Certificates to trust for the destination. Default: --ca-file.", completion: .file())
    var toCaFile: RawArgument?

    @Flag(help: "Copy only the newest version of each dataset.")
    var latest = false

    @Flag(help: "Print what would be copied or updated, and change nothing.")
    var dryRun = false

    @Option(parsing: .unconditional, help: "Minimum number of replicas of new pins.")
    var rmin: Int?

    @Option(parsing: .unconditional, help: "Target number of replicas of new pins.")
    var rmax: Int?

    @Option(help: ArgumentHelp("Erasure code of new pins, e.g. 4+2.", valueName: "K+M"))
    var erasure: String?

    @Option(help: "Shard size limit of new pins. Default: the destination's cluster.shard-size.")
    var shardSize: String?

    @OptionGroup var compression: CompressionFlag

    @Option(help: "How long to retry without progress, e.g. 90s or 1h. Default: 10m.")
    var retryFor: String?

    @Option(help: "Maximum upload rate in bytes per second, e.g. 500KiB or 20MB.")
    var limitUpload: String?

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        // A shared token would be disclosed to the other cluster.
        guard service.api == nil, service.tokenFile == nil else {
            throw ValidationError(
                "use --from, --to, --from-token-file and --to-token-file instead of --api and --token-file"
            )
        }
    }

    func run() async throws {
        let origin = try service.configurations(
            addresses: from, tokenFile: fromTokenFile, caFile: fromCaFile)
        let target = try service.configurations(
            addresses: to, tokenFile: toTokenFile, caFile: toCaFile)
        do {
            try await ServiceClient.withClient(origin) { source in
                try await ServiceClient.withClient(target) { try await copy(from: source, to: $0) }
            }
        } catch let error as ClientError where error.errorCode == .unauthorized {
            throw CommandOutcome(
                .refused, "\(error.cause); check --from-token-file and --to-token-file")
        } catch let error as ClientError where error.isOfService {
            throw CommandOutcome(
                CommandOutcome(error).code, "\(error.cause); check --from and --to")
        }
    }

    private func copy(from source: ServiceClient, to destination: ServiceClient) async throws {
        var context = try UploadContext(
            destination,
            retryDuration: retryFor.map { try FlagValue.duration($0, flag: "--retry-for") },
            bytesPerSecond: limitUpload.map { try FlagValue.rate($0, flag: "--limit-upload") },
            notify: Console.notify)
        context.progress = ProgressBar(isWanted: progress)
        var mirror = PinMirror(from: source, to: context, storage: try storage())
        (mirror.owner, mirror.copiesLatestOnly) = (rootOptions.owner, latest)
        mirror.isDryRun = dryRun
        var failureCount = 0
        let gaps = try await mirror.run(names) { root, name, version, outcome in
            if case .failed = outcome { failureCount += 1 }
            try report(root, name, version, outcome)
        }
        if dryRun { Console.notify("dry run: nothing was changed") }
        var problems = gaps.uncommitted.map(DraftNotice.missingObjects)
        problems += gaps.diverged.map {
            "the destination's own changes of '\($0)' need to be merged into the mirrored version"
        }
        if failureCount > 0 {
            problems.append("\(failureCount.counting("pin")) could not be mirrored")
        }
        guard let last = problems.popLast() else { return }
        problems.forEach(Console.notify)
        throw CommandOutcome(.partial, last)
    }

    private func storage() throws -> AddParameters {
        let size = try shardSize.map { try FlagValue.shardSize($0) }
        let items =
            [
                QueryItem(name: "replication-min", value: rmin?.description),
                QueryItem(name: "replication-max", value: rmax?.description),
                QueryItem(name: "erasure", value: erasure),
                QueryItem(name: "shard-size", value: size?.description),
            ] + compression.queryItems
        return try AddParameters(parsing: items.filter { $0.value != nil }, now: .zero)
    }

    private func report(_ root: CID, _ name: String, _ version: Int?, _ outcome: PinMirror.Outcome)
        throws
    {
        struct Line: Encodable {
            var root, name: String
            var version: Int?
            var action = ""
            var sent = 0
            var error: String?
        }
        var line = Line(root: "\(root)", name: name, version: version)
        switch outcome {
        case .copied(let sentByteCount): (line.action, line.sent) = ("copied", sentByteCount)
        case .updated: line.action = "updated"
        case .unchanged: line.action = "unchanged"
        case .vanished: line.action = "skipped"
        case .failed(let error):
            (line.action, line.error) = ("failed", CommandOutcome(error).message)
        }
        let size = line.sent > 0 ? "(\(ByteCountText.text(line.sent)) sent)" : ""
        let text = [line.action, line.root, name, size].filter { !$0.isEmpty }.joined(
            separator: " ")
        try Console.shared.printLine(service.isJSON ? JSONBody.encode(line) : Array(text.utf8))
        try Console.shared.flush()
        if let error = line.error { Console.notify("\(root): \(error)") }
    }
}
