import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

extension PinCommand {
    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add", abstract: "Pin a DAG by its CID, fetching it if necessary.",
            discussion: """
                The daemon fetches missing blocks from the gateways in its setting pin.sources and \
                verifies each one. The job continues if this command is interrupted or the daemon \
                restarts; run the command again to follow it, or stop it with `pin cancel`.

                Examples:
                  ingest-cli pin add --name photos CID
                  ingest-cli pin add --name staging production@7
                  ingest-cli pin add --no-wait --name photos --base photos CID
                """)

        private static let reportInterval = Duration.seconds(5)

        @Argument(
            help:
                "Dataset name, NAME@VERSION or root CID, optionally with a path through stored content."
        )
        var cid: RawArgument

        @Option(help: "Dataset name or root CID whose blocks are not fetched or stored again.")
        var base: String?

        @Flag(help: "Return as soon as the job is queued.")
        var noWait = false

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Pin options") var pinFlags: PinFlags
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let baseItems = base.map { [QueryItem(name: "base", value: $0)] } ?? []
            let options = try pinFlags.queryItems() + baseItems
            let (root, job) = try await service.withOnePeer { client in
                let path = try await ContentPath(cid, owner: rootOptions.owner, client)
                let root = try await resolve(path, client)
                let queued = try await client.startFetch(
                    root, options: options, from: path.names.isEmpty ? path.resolution : nil,
                    reference: "\(cid)")
                let job = noWait ? queued : try await follow(queued, client)
                if job.state == .pinned, !job.name.isEmpty {
                    await NameWarning.show(for: job.name, client)
                }
                return (root, job)
            }
            if service.isJSON { try Console.shared.printLine(JSONBody.encode(job)) }
            guard job.state == .pinned || !job.state.isFinal else {
                throw CommandOutcome(
                    job.errorCode == ErrorCode.noSpace.rawValue ? .noSpace : .refused,
                    TerminalText.escaped(job.error ?? "the fetch was cancelled"))
            }
            if service.isJSON { return }
            try Console.shared.printLine(
                job.state == .pinned ? "pinned \(root)" : "queued \(root) as job \(job.id)")
        }

        private func resolve(_ path: ContentPath, _ client: ServiceClient) async throws -> CID {
            if path.names.isEmpty { return path.root }
            do {
                return try await path.terminal(client)
            } catch  where BlockFault(error) == .missing {
                throw CommandOutcome(
                    .refused,
                    "cannot resolve \(cid), because a directory on that path is not stored; pin "
                        + "\(path.root), or pass the CID of the entry")
            }
        }

        private func follow(
            _ queued: FetchDocument, _ client: ServiceClient
        ) async throws -> FetchDocument {
            var (job, reported) = (queued, ContinuousClock.now)
            while !job.state.isFinal {
                do {
                    try await Task.sleep(for: .milliseconds(250))
                    job = try await client.fetchJob(job.id)
                } catch {
                    Console.shared.warn("job \(job.id) continues in the daemon; see `pin jobs`")
                    throw error
                }
                guard !job.state.isFinal, reported.duration(to: .now) >= Self.reportInterval
                else { continue }
                reported = .now
                let size = ByteCountText.text(job.bytes)
                let retry = job.error.map { "; retrying: " + TerminalText.escaped($0) } ?? ""
                Console.shared.printError("\(job.state): \(job.blocks) blocks, \(size)\(retry)")
            }
            return job
        }
    }

    struct Jobs: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "jobs", abstract: "List the `pin add` jobs of one server, oldest first.",
            discussion: """
                Examples:
                  ingest-cli pin jobs
                """)

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let jobs = try await service.withOnePeer { try await $0.fetchJobs() }
            if service.isJSON {
                for job in jobs { try Console.shared.printLine(JSONBody.encode(job)) }
                return
            }
            var table = TextTable(["JOB", "ROOT", "NAME", "STATE", "BLOCKS", "SIZE", "ERROR"])
            table.rightAligned = [4, 5]
            table.terminalLayout = TerminalLayout(
                columns: ["JOB", "NAME", "STATE", "SIZE"], extras: ["BLOCKS", "ROOT"],
                elastic: ["NAME"], detail: "ERROR", kept: ["ROOT"])
            for job in jobs {
                table.add([
                    job.id, job.cid, job.name, job.state.rawValue, "\(job.blocks)",
                    ByteCountText.text(job.bytes), job.error ?? "",
                ])
            }
            try table.print()
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel", abstract: "Stop a `pin add` job and delete what it has fetched.",
            discussion: """
                Examples:
                  ingest-cli pin cancel CID
                """)

        @Argument(help: "Job ID or root CID.")
        var job: String

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            // Text that is not a CID is a job ID.
            let path = try? await ContentPath(RawArgument(argument: job)) {
                ResolutionDocument(root: $0)
            }
            try await service.withOnePeer { client in
                let root = try await path?.terminal(client).description
                let matching = try await client.fetchJobs().filter {
                    !$0.state.isFinal && ($0.id == job || $0.cid == root)
                }
                guard !matching.isEmpty else {
                    throw CommandOutcome(
                        .refused, "this server has no unfinished job for '\(job)'; see `pin jobs`")
                }
                for found in matching {
                    let result = try await client.cancelFetch(found.id)
                    let text = "\(result.state) \(result.cid)"
                    try Console.shared.printLine(
                        service.isJSON ? JSONBody.encode(result) : Array(text.utf8))
                }
            }
        }
    }
}
