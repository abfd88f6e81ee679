import ArgumentParser
import IngestAPI
import IngestClient

struct DisksCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "disks",
        abstract: "List, drain and remove disks.",
        discussion: """
            To add a disk, run `ingestd disks add` on its server.

            Examples:
              ingest-cli disks
              ingest-cli disks drain peer3:/mnt/d7 --wait 48h
              ingest-cli disks rm peer3:/mnt/d7
            """,
        subcommands: [List.self, Drain.self, Undrain.self, Remove.self],
        defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List disks with their state and usage.",
            discussion: """
                A data directory that stores shards is listed as a disk. A disk is "down" while its \
                server is down or unreachable, and "failed" while its server cannot use it.

                Examples:
                  ingest-cli disks ls
                """)

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let disks = try await client.disks()
                if service.isJSON {
                    for disk in disks { try Console.shared.printLine(JSONBody.encode(disk)) }
                    return
                }
                try DiskTable(disks).lines.forEach(Console.shared.printLine)
                let isRepairing = disks.contains { $0.repairFiles != nil }
                guard isRepairing || Console.shared.outputIsTerminal else { return }
                let report = try await client.healthReport()
                if isRepairing, let repair = report.repair {
                    try Console.shared.printLine(repair.line)
                }
                guard Console.shared.outputIsTerminal else { return }
                for line in report.capacity?.briefLines ?? [] { try Console.shared.printLine(line) }
            }
        }
    }

    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Stop placing shards on a disk and move its files to other disks.",
            discussion: """
                The files of a failed disk are rebuilt from the other disks. A working disk is not \
                drained while a lack of space leaves its data less protected than it could be.

                Examples:
                  ingest-cli disks drain peer3:/mnt/d7 --wait 48h
                """)

        @OptionGroup var target: Target

        @Option(
            help: """
                Wait up to this long, e.g. 48h, until the disk can be removed. Exit with 3 on timeout.
                """)
        var wait: String?

        func run() async throws {
            let timeout = try wait.map { try FlagValue.duration($0, flag: "--wait") }
            try await target.perform(timeout == nil ? "draining" : "drained") { client, disk in
                let outlook = try await client.drainOutlook(disk: disk.id)
                try await client.setDraining(disk: disk.id, true)
                outlook.announce(drainOf: disk.label)
                try await client.warnOfStalledDrain(on: disk.peer)
                if let timeout { try await awaitDrain(of: disk, timeout: timeout, client) }
            }
        }

        private func awaitDrain(of disk: DiskDocument, timeout: Duration, _ client: ServiceClient)
            async throws
        {
            let deadline = ContinuousClock.now + timeout
            while true {
                let current = try await client.disks().first { $0.id == disk.id }
                guard let current, let isSpare = current.isSpare else {
                    throw CommandOutcome(
                        .partial, "\(disk.label) was removed, or its drain was cancelled")
                }
                if isSpare { return }
                guard .now < deadline else {
                    throw CommandOutcome(
                        .partial,
                        "timed out: \(disk.label) is still draining and has "
                            + "\(current.files.counting("file")); `ingest-cli health` shows whether "
                            + "the drain is stalled")
                }
                try await Task.sleep(for: min(.seconds(2), deadline - .now))
            }
        }
    }

    struct Undrain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain", abstract: "Cancel a drain and place shards on the disk again.",
            discussion: """
                Examples:
                  ingest-cli disks undrain peer3:/mnt/d7
                """)

        @OptionGroup var target: Target

        func run() async throws {
            try await target.perform("no longer draining") {
                try await $0.setDraining(disk: $1.id, false)
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm", abstract: "Remove a disk from the cluster.",
            discussion: """
                Fails while the cluster needs the files on the disk. Drain it first.

                Examples:
                  ingest-cli disks rm peer3:/mnt/d7
                """)

        @OptionGroup var target: Target

        @Flag(help: "Discard the disk's files, even if a shard cannot be restored without them.")
        var acceptLoss = false

        @Flag(
            help: """
                Remove a drained disk even if its data then survives fewer server or zone failures \
                for lack of space.
                """)
        var acceptWeaker = false

        func run() async throws {
            try await target.perform("removed") { client, disk in
                let outlook = try await client.drainOutlook(disk: disk.id)
                try await client.removeDisk(
                    disk.id, acceptingLoss: acceptLoss, acceptingWeaker: acceptWeaker)
                outlook.warnIfWeaker(without: disk.label)
            }
            Console.notify(
                "the disk still holds file contents, names and the audit trail; erase it before it "
                    + "leaves your hands (see \"Erase a disk\" in the manual)")
        }
    }

    /// The disk that a command is about.
    struct Target: ParsableArguments {
        @Argument(
            help: """
                PEER:PATH, a path that only one disk has, an ID, or at least 8 characters from the \
                start or end of an ID. A data directory has the name and ID of its server.
                """)
        var disk: String

        @OptionGroup(title: "Service options") var service: ServiceOptions

        /// - Parameter done: The state of the disk afterwards, for the output.
        func perform(
            _ done: String, _ body: (ServiceClient, DiskDocument) async throws -> Void
        ) async throws {
            try await service.withClient { client in
                guard let found = try await client.disks().only(matching: disk) else {
                    throw CommandOutcome(
                        .local, "no disk matches '\(disk)'; ingest-cli disks lists them")
                }
                try await body(client, found)
                try service.report(
                    ["disk": found.id, "peer": found.peer, "done": done],
                    as: "\(done) \(found.label)")
            }
        }
    }
}

extension [DiskDocument] {
    /// - Throws: If several disks match.
    func only(matching text: String) throws -> DiskDocument? {
        let found = matching(text)
        guard found.count > 1 else { return found.first }
        let examples = found.prefix(5).map { "\($0.id) (\($0.name))" }.joined(separator: ", ")
        throw CommandOutcome(
            .local,
            "\(found.count) disks match '\(text)', such as \(examples); use its ID")
    }
}
