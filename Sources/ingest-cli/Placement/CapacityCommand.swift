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
            With --without, it assumes that a drain and a rebalance have moved the data.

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
            "Assume that this server or disk (PEER:PATH) is removed. Repeatable.", valueName: "name"
        ))
    var without: [String] = []

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let change = ClusterChange(add: try add.map(Self.parseDisks), without: without)
        let query = [QueryItem](nonEmpty: [
            "name": name, "erasure": erasure, "replication-min": replicas.minimum?.description,
            "replication-max": replicas.maximum?.description,
        ])
        try await service.withClient { client in
            let answer = try await client.plan(fileByteCounts: [], query, after: change)
            guard let capacity = answer.capacity else {
                throw CommandOutcome(
                    .refused,
                    "this service cannot tell what fits; upgrade it, or see `ingest-cli disks` for its raw space"
                )
            }
            if service.isJSON { return try Console.shared.printLine(JSONBody.encode(capacity)) }
            var lines = capacity.briefLines + capacity.weakerLines
            if change != ClusterChange(),
                let present = try await client.plan(
                    fileByteCounts: [], query, after: ClusterChange()
                ).capacity
            {
                lines += HealthText.wrapped(comparison(of: capacity, with: present), after: "")
            }
            if let servers = answer.servers {
                lines += [""] + UseBar.table(of: servers, isPlan: false).shownLines
            }
            for line in lines { try Console.shared.printLine(line) }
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

    private func comparison(of planned: CapacityDocument, with present: CapacityDocument) -> String
    {
        guard let today = present.tiers.first else { return "Without this change, nothing fits." }
        let survived = today.toleratedFailures
        let text =
            today.bytes == 0
            ? "Without this change, nothing more fits and survives \(survived.phrase)."
            : "Without this change, \(ByteCountText.text(today.bytes)) fit and survive \(survived.phrase)."
        let equallySafe = planned.tiers.filter {
            $0.toleratedFailures.hosts >= survived.hosts
                && $0.toleratedFailures.zones >= survived.zones
        }.reduce(0) { $0 + $1.bytes }
        if let best = planned.tiers.first?.toleratedFailures, best.hosts < survived.hosts {
            return text
                + " With it, the protection is weaker: shards survive \(best.phrase(insteadOf: survived))."
        }
        guard without.isEmpty, equallySafe < today.bytes - today.bytes / 50 else { return text }
        return text
            + " The change reduces that to \(ByteCountText.text(equallySafe)), because shards would first spread more widely."
    }
}
