import ArgumentParser
import IngestAPI
import IngestClient

struct StatusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show the health of the cluster or of one dataset.",
        discussion: """
            A dataset is healthy, degraded (a shard lacks replicas or fragments, or is misplaced) or \
            unavailable (a shard cannot be read). Exits with 3 if the given dataset is unavailable. \
            A token that is limited to datasets sees their health, and what fits within its quota.

            Examples:
              ingest-cli status
              ingest-cli status photos --wait 10m
              ingest-cli status photos --lost
              ingest-cli status photos --files --without peer2
              ingest-cli status photos --files --draft s3
            """)

    @Argument(
        help:
            "Dataset name or root CID; with --files or --lost, optionally followed by /path. Default: the whole cluster."
    )
    var cid: RawArgument?

    @Option(
        help: """
            Wait up to this long, e.g. 10m, until no shard is under-replicated and all drains are \
            complete, or the given dataset has its requested redundancy. Exit with 3 on timeout.
            """)
    var wait: String?

    @Flag(help: "Refresh every two seconds until interrupted.")
    var watch = false

    @Flag(help: "List the files that cannot be read now. Exit with 3 if there are any.")
    var files = false

    @Flag(help: "Like --files, but omit the files that an offline server or disk could restore.")
    var lost = false

    @Option(
        help: ArgumentHelp(
            "With --files: assume that this server, zone or disk (SERVER:PATH) fails. Repeatable.",
            valueName: "name"))
    var without: [String] = []

    @Option(
        help: "With --files or --lost: check the files that this draft of the dataset has written.")
    var draft: String?

    @OptionGroup var rootOptions: RootOptions

    @OptionGroup(title: "Service options") var service: ServiceOptions

    private static let interval = Duration.seconds(2)

    func validate() throws {
        if lost, !without.isEmpty {
            throw ValidationError("--lost cannot be combined with --without; use --files.")
        }
        if !without.isEmpty, !files { throw ValidationError("--without requires --files.") }
        guard files || lost else {
            if draft != nil { throw ValidationError("--draft requires --files or --lost.") }
            return
        }
        let flag = lost ? "--lost" : "--files"
        if cid == nil { throw ValidationError("\(flag) requires a dataset name or root CID.") }
        if watch || wait != nil {
            throw ValidationError("\(flag) cannot be combined with --wait or --watch.")
        }
    }

    func run() async throws {
        if files || lost, let cid {
            return try await service.withClient {
                try await listUnavailableFiles(of: cid, from: $0)
            }
        }
        let timeout = try wait.map { try FlagValue.duration($0, flag: "--wait") }
        try await service.withClient { client in
            let (root, owner) = (cid?.description, rootOptions.owner)
            // The daemon needs the reference to judge that version; this only reports an unknown one.
            if let root { _ = try await client.resolveRoot(root, owner: owner) }
            let deadline = ContinuousClock.now + (timeout ?? .zero)
            var status: StatusSnapshot
            do {
                status = try await StatusSnapshot(root: root, owner: owner, from: client)
            } catch let error as ClientError
                where error.errorCode == .forbidden && root == nil && timeout == nil && !watch
            {
                // The report needs the read scope.
                let usage = try await client.usage()
                guard !usage.isEmpty else { throw error }
                try print(usage)
                return Console.notify("this token may see only its owner's usage, not the cluster")
            }
            while !status.pendingWork.isEmpty, .now < deadline {
                try await Task.sleep(for: min(Self.interval, deadline - .now))
                status = try await StatusSnapshot(root: root, owner: owner, from: client)
            }
            try print(status)
            while watch {
                try Console.shared.flush()
                try await Task.sleep(for: Self.interval)
                status = try await StatusSnapshot(root: root, owner: owner, from: client)
                if Console.shared.outputIsTerminal {
                    try Console.shared.print(Array("\u{1b}[H\u{1b}[2J".utf8))
                }
                try print(status)
            }
            if let cid, status.isUnavailable {
                throw CommandOutcome(
                    .partial, "\(cid) is unavailable; run `ingest-cli health` for the cause")
            }
            if status.pin?.health == "degraded", !service.isJSON {
                try Console.shared.printLine("For the cause, run `ingest-cli health`.")
            }
            if timeout != nil, !status.pendingWork.isEmpty {
                throw CommandOutcome(
                    .partial, "timed out: " + status.pendingWork.joined(separator: "; "))
            }
        }
    }

    private func print(_ usage: [UsageDocument]) throws {
        let lines =
            try service.isJSON
            ? usage.map { try JSONBody.encode($0) }
            : (StatusSnapshot.usageTable(usage)?.laidOutLines ?? []).map { Array($0.utf8) }
        for line in lines { try Console.shared.printLine(line) }
    }

    private func print(_ status: StatusSnapshot) throws {
        let lines = cid.map { status.datasetLines(reference: "\($0)") } ?? status.clusterLines
        if let lines, !service.isJSON {
            for line in lines { try Console.shared.printLine(line) }
        } else if status.isRestricted {
            try print(status.usage)
        } else if let pin = status.pin {
            try print(pin)
        } else {
            try PeerTable.print(status.peers, isJSON: service.isJSON)
        }
    }

    private func print(_ pin: GlobalPinInfo) throws {
        if service.isJSON { return try Console.shared.printLine(JSONBody.encode(pin)) }
        try Console.shared.printLine(pin.cid + (pin.name.isEmpty ? "" : "  \(pin.name)"))
        var table = TextTable(["PEER", "STATE", "SINCE", "ERROR"])
        table.terminalLayout = TerminalLayout(
            columns: ["PEER", "STATE", "SINCE"], detail: "ERROR", titles: ["PEER": "SERVER"])
        let peers = pin.peerMap.sorted { ($0.value.peername, $0.key) < ($1.value.peername, $1.key) }
        for (id, state) in peers {
            table.add([
                peerText(id, state.peername), state.status.rawValue, "\(state.timestamp)",
                state.error,
            ])
        }
        try table.print()
        if let health = pin.health { try Console.shared.printLine("health: \(health)") }
    }
}
