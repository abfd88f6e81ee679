import ArgumentParser
import IngestAPI
import ShardPlanner

struct ReadOnlyCommand: AsyncParsableCommand {
    enum Wish: String, ExpressibleByArgument, CaseIterable {
        case on, off
    }

    static let configuration = CommandConfiguration(
        commandName: "read-only",
        abstract: "Show or set read-only mode for the cluster.",
        discussion: """
            In read-only mode, all peers reject new uploads and pin removals. Reads, repair and \
            uploads in progress continue.

            Examples:
              ingest-cli read-only on
            """)

    @Argument(
        help: ArgumentHelp("The new mode. Omit it to show the current mode.", valueName: "mode"))
    var wish: Wish?

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let modes = try await service.withClient { client in
            if let wish {
                try await client.setMode("read-only", isOn: wish == .on)
            } else {
                try await client.modes()
            }
        }
        let isOn = modes["read-only"] == true
        try service.report(
            ["read_only": isOn ? "on" : "off"],
            as: isOn ? "the cluster is read-only" : "the cluster accepts uploads")
    }
}

struct RebalanceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance",
        abstract: "Plan, start or pause replica moves that even out disk usage.",
        discussion: """
            Disks are balanced when their usage differs by less than 5 percentage points. Moves \
            are limited by cluster.repair-rate and continue until the disks are balanced or you \
            pause them.

            Examples:
              ingest-cli rebalance --moves
              ingest-cli rebalance --apply
            """)

    @Flag(help: "Start rebalancing.")
    var apply = false

    @Flag(help: "Pause rebalancing.")
    var pause = false

    @Flag(help: "List each move.")
    var moves = false

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        if apply, pause { throw ValidationError("--apply and --pause cannot be combined") }
    }

    func run() async throws {
        let plan = try await service.withClient { client in
            if apply || pause { _ = try await client.setMode("balancing", isOn: apply) }
            return try await client.balance()
        }
        if service.isJSON { return try Console.shared.printLine(JSONBody.encode(plan)) }
        try print(plan)
    }

    private func print(_ plan: BalanceDocument) throws {
        var table = TextTable([
            plan.disks == nil ? "PEER" : "DISK", "CAPACITY", "USED", "AFTERWARDS",
        ])
        table.rightAligned = [1, 2, 3]
        let holders = plan.disks ?? plan.peers
        for peer in holders {
            table.add(
                [peerText(peer.id, peer.name), Self.text(peer.capacityBytes)]
                    + [peer.bytesBefore, peer.bytesAfter].map {
                        "\(Self.text($0)) \(Self.percentage($0, of: peer.capacityBytes))"
                    })
        }
        try table.print()
        let names = Dictionary(uniqueKeysWithValues: holders.map { ($0.id, $0.name) })
        for move in plan.moves where moves {
            let (from, to) = (move.fromDisk ?? move.from, move.toDisk ?? move.to)
            try Console.shared.printLine(
                "\(move.shard)  \(Self.text(move.bytes))  \(peerText(from, names[from])) -> "
                    + peerText(to, names[to]))
        }
        let total = plan.moves.reduce(0) { $0 + $1.bytes }
        let what =
            switch plan.moves.count {
            case 0: "nothing to move"
            case BalanceDocument.moveLimit...:
                "the first \(plan.moves.count) moves, of \(Self.text(total))"
            case 1 where Console.shared.outputIsTerminal: "1 move of \(Self.text(total))"
            default: "\(plan.moves.count) moves of \(Self.text(total))"
            }
        let state =
            plan.isOn
            ? "rebalancing is on (stop it with --pause)"
            : "rebalancing is off (start it with --apply)"
        guard Console.shared.outputIsTerminal else {
            return try Console.shared.printLine(
                "\(what), lower bound \(Self.text(plan.leastBytes)); \(state)")
        }
        try Console.shared.printLine("\(what); \(state)")
        if let survived = plan.toleratedFailures {
            try Console.shared.printLine(
                "The moved data survives \(survived.phrase), also while it moves.")
        }
        if plan.moves.isEmpty, plan.leastBytes > 0 {
            try Console.shared.printLine(
                "The disks stay uneven, because no shard file can move to an emptier one now.")
            try Console.shared.printLine("`ingest-cli capacity` shows what limits the cluster.")
        }
    }

    private static func text(_ byteCount: UInt64) -> String {
        ByteCountText.text(Int(clamping: byteCount))
    }

    private static func percentage(_ part: UInt64, of whole: UInt64) -> String {
        let share = whole == 0 ? 0 : Double(part) / Double(whole)
        return "(\(Int((share * 100).rounded())) %)"
    }
}
