import ArgumentParser
import IngestAPI
import IngestClient

struct ReadOnlyCommand: AsyncParsableCommand {
    enum Wish: String, ExpressibleByArgument, CaseIterable {
        case on, off
    }

    static let configuration = CommandConfiguration(
        commandName: "read-only",
        abstract: "Show or set read-only mode for the cluster.",
        discussion: """
            In read-only mode, all servers reject new uploads and pin removals. Reads, repair and \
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
        abstract: "Plan, start or pause the moves that even out disk usage.",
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
        try await service.withClient { client in
            if apply || pause { _ = try await client.setMode("balancing", isOn: apply) }
            let plan = try await client.balance()
            if service.isJSON { return try Console.shared.printLine(JSONBody.encode(plan)) }
            let view = RebalanceView(plan: plan, listsMoves: moves)
            let lines = view.lines(
                capacity: try await gain(of: plan, from: client),
                names: try await DiskNames(from: client))
            for line in lines { try Console.shared.printLine(line) }
        }
    }

    /// What fits now and after the plan; `nil` if the service does not report that.
    private func gain(of plan: BalanceDocument, from client: ServiceClient) async throws
        -> CapacityDocument?
    {
        guard !plan.moves.isEmpty else { return nil }
        do {
            return try await client.plan(fileByteCounts: [], [], after: ClusterChange()).capacity
        } catch ClientError.refused {
            // The plan itself is complete without that.
            return nil
        }
    }
}
