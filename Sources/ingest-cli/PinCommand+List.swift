import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

extension PinCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List pins, or show one pin with all claims on its root.",
            discussion: """
                On a terminal, or with --long, --name or --owner, the list is a table with size, \
                replicas and health. Otherwise each line has the CID, creation time and name.

                Examples:
                  ingest-cli pin ls
                  ingest-cli pin ls --name photos
                  ingest-cli pin ls photos
                """)

        @Argument(help: "Dataset name, NAME@VERSION or root CID of the pin to show.")
        var root: String?

        @Option(name: .shortAndLong, help: "List the versions with this name, newest first.")
        var name: String?

        @Flag(name: .shortAndLong, help: "Print the table even if the output is not a terminal.")
        var long = false

        @Flag(help: "List removed pins that can still be restored.")
        var removed = false

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            if root != nil, name != nil {
                throw ValidationError("Specify a root or --name, not both.")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                if let root {
                    var pin = try await client.allocation(root, owner: rootOptions.owner)
                    pin.claims = try await client.claims(on: pin.cid)
                    try PinCommand.show(pin, asJSON: service.isJSON)
                } else if removed {
                    try await listRemoved(client)
                } else {
                    try await list(client)
                }
            }
        }

        private func listRemoved(_ client: ServiceClient) async throws {
            for pin in try await client.removedPins(named: name, owner: rootOptions.owner) {
                var end = pin.expireAt.map { "expires \($0)" } ?? ""
                // Scripts rely on the columns.
                if let size = pin.size, long || Console.shared.outputIsTerminal {
                    end += "  " + ByteCountText.text(Int(clamping: size))
                }
                try Console.shared.printLine(
                    service.isJSON
                        ? JSONBody.encode(pin) : Array("\(pin.cid)  \(end)  \(pin.name)".utf8))
            }
        }

        private func list(_ client: ServiceClient) async throws {
            let isSelection = name != nil || rootOptions.owner != nil
            var tabulated: [GlobalPinInfo] = []
            var next: String?
            repeat {
                let page = try await client.pins(named: name, owner: rootOptions.owner, after: next)
                for pin in page.values {
                    if service.isJSON {
                        try Console.shared.printLine(JSONBody.encode(pin))
                    } else if long || isSelection || Console.shared.outputIsTerminal {
                        tabulated.append(pin)
                    } else {
                        let name = pin.name.isEmpty ? "" : "  \(pin.name)"
                        try Console.shared.printLine("\(pin.cid)  \(pin.created)\(name)")
                    }
                }
                next = page.next
            } while next != nil
            if !isSelection { tabulated.sort(by: Self.isOrderedByName) }
            if !tabulated.isEmpty { try Self.table(tabulated).print() }
        }

        /// Unnamed pins come last.
        private static func isOrderedByName(_ first: GlobalPinInfo, _ second: GlobalPinInfo) -> Bool
        {
            if first.name == second.name { return first.created > second.created }
            return second.name.isEmpty || (!first.name.isEmpty && first.name < second.name)
        }

        private static func table(_ pins: [GlobalPinInfo]) -> TextTable {
            var table = TextTable(["CID", "CREATED", "SIZE", "REPLICAS", "HEALTH", "OWNER", "NAME"])
            table.rightAligned = [2]
            table.terminalLayout = TerminalLayout(
                columns: ["NAME", "OWNER", "SIZE", "REPLICAS", "HEALTH"],
                extras: ["CREATED", "CID"],
                elastic: ["NAME", "OWNER"], kept: ["CID"], titles: ["REPLICAS": "REDUNDANCY"])
            for pin in pins {
                let size: String? = pin.size.map { ByteCountText.text(Int(clamping: $0)) }
                let health: String? = pin.health.map { "\($0)" }
                let cells: [String?] = [
                    pin.cid, "\(pin.created)", size, replicas(of: pin), health,
                    pin.ownerName ?? pin.metadata["token"], pin.name,
                ]
                table.add(cells.map { $0 ?? "-" })
            }
            return table
        }

        private static func replicas(of pin: GlobalPinInfo) -> String? {
            if let erasure = pin.erasure { return erasure }
            guard let low = pin.replicationFactorMin, let high = pin.replicationFactorMax else {
                return nil
            }
            if high == ReplicationFactors.everywhere { return "all" }
            return low == high ? "\(low)" : "\(low)-\(high)"
        }
    }

    /// Prints all options of one pin.
    static func show(_ pin: PinDocument, asJSON: Bool) throws {
        if asJSON { return try Console.shared.printLine(JSONBody.encode(pin)) }
        let copies = "\(pin.replicationFactorMin) to \(pin.replicationFactorMax)"
        let shardSize =
            Console.shared.outputIsTerminal
            ? ByteCountText.text(Int(clamping: pin.shardSize)) : "\(pin.shardSize)"
        let holders = Console.shared.outputIsTerminal ? "servers" : "peers"
        let rows: [(label: String, value: String)] = [
            ("cid", pin.cid),
            ("type", pin.type.rawValue),
            ("name", pin.name),
            ("erasure", pin.erasure ?? ""),
            ("copies", pin.erasure == nil ? copies : ""),
            ("allocations", pin.userAllocations.joined(separator: " ")),
            (holders, pin.allocations.joined(separator: " ")),
            ("shard size", pin.shardSize == 0 ? "" : shardSize),
            ("reference", pin.reference ?? ""),
            ("created", "\(pin.timestamp)"),
            ("expires", pin.expireAt?.description ?? ""),
        ]
        let claims = (pin.claims ?? []).map { claim in
            let state = claim.removedUntil.map { "; removed, restorable until \($0)" } ?? ""
            return (label: "claim", value: claim.text + state)
        }
        try FieldList(rows: rows + claims, metadata: pin.metadata).print()
    }
}
