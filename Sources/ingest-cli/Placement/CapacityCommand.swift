import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct CapacityCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "capacity",
        abstract: "Show how much more data fits, now or with other servers.",
        discussion: """
            The figures are sizes of content, before replicas or parity. A plan changes nothing. \
            It assumes that drains and repair have moved their data, and fails if the drain for \
            --without would stall. An automatic redundancy is chosen for the planned disks.

            Examples:
              ingest-cli capacity
              ingest-cli capacity --copies 3
              ingest-cli capacity --erasure 10+2 --add four=12x24TB --without one
            """)

    @Option(
        help: ArgumentHelp(
            "Use this erasure code in place of the service's default.", valueName: "K+M"))
    var erasure: String?

    @OptionGroup var replicas: ReplicaFlags

    @Option(help: "Use the policy of this dataset.")
    var name: String?

    @Option(
        help: ArgumentHelp(
            "Assume more disks in a new or an existing server, e.g. four=12x24TB, or four=12x24TB@east with its zone. Repeatable.",
            valueName: "server=disks"))
    var add: [String] = []

    @Option(
        help: ArgumentHelp(
            "Assume that this server or disk (SERVER:PATH) is removed. Repeatable.",
            valueName: "name"))
    var without: [String] = []

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let change = ClusterChange(add: try add.map(Self.parseDisks), without: without)
        let query = [QueryItem](nonEmpty: ["name": name, "erasure": erasure]) + replicas.queryItems
        try await service.withClient { client in
            let answer = try await client.plan(fileByteCounts: [], query, after: change)
            guard let capacity = answer.capacity else {
                throw CommandOutcome(
                    .refused,
                    "this service cannot tell what fits; upgrade it, or see `ingest-cli disks` for its raw space"
                )
            }
            if service.isJSON { return try Console.shared.printLine(JSONBody.encode(capacity)) }
            var present: CapacityDocument?
            if change != ClusterChange() {
                present = try await client.plan(fileByteCounts: [], query, after: ClusterChange())
                    .capacity
            }
            let view = CapacityView(
                capacity: capacity, servers: answer.servers, change: change, present: present)
            for line in view.lines { try Console.shared.printLine(line) }
        }
    }

    private static func parseDisks(_ text: String) throws -> ClusterChange.Disks {
        guard let disks = ClusterChange.Disks(parsing: text) else {
            throw ValidationError(
                "--add '\(text)' must have the form SERVER=COUNTxSIZE, such as four=12x24TB")
        }
        guard text.prefix(while: { $0 != "@" }).last?.isNumber == false else {
            throw ValidationError("--add '\(text)' needs a unit after the size, as in four=12x24TB")
        }
        return disks
    }
}
