import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

extension ShardsCommand {
    struct Why: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "why", abstract: "Explain a shard's latest placement decision.",
            discussion: """
                VERDICT is the reason at the time of the decision, reconstructed from the archived log. \
                HOLDS IT is the current state.

                Examples:
                  ingest-cli shards why photos 12
                  ingest-cli shards why photos/2025/a.jpg
                  ingest-cli shards why SHARD_CID
                """)

        @Argument(
            help:
                "A dataset or root followed by a shard number, the path of a file, or a shard CID.")
        var shard: RawArgument

        @Argument(
            help: "Shard number, as listed by `ingest-cli shards NAME --all`.",
            transform: { text in
                if let number = Int(text) { return number }
                throw ValidationError("give a shard number, or name a file as NAME/PATH")
            })
        var number: Int?

        @Flag(help: "Fail unless the archived log reproduces the decision.")
        var replay = false

        @OptionGroup var rootOptions: RootOptions

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let (cid, title) = try await findShard(client)
                let why = try await client.shardWhy(cid, replaying: replay)
                if service.isJSON {
                    try Console.shared.printLine(JSONBody.encode(why))
                } else if Console.shared.outputIsTerminal {
                    let explanation = ShardExplanation(
                        why, title: title, names: try await DiskNames(from: client))
                    for line in explanation.lines { try Console.shared.printLine(line) }
                } else {
                    try print(why)
                }
                if why.isReplayedEqually == false {
                    throw CommandOutcome(
                        .verificationFailed, "the archived log does not reproduce the decision")
                }
            }
        }

        private func findShard(_ client: ServiceClient) async throws -> (cid: String, title: String)
        {
            if number == nil, (try? CID(shard.description)) != nil {
                return (shard.description, "This shard")
            }
            let path = try await ContentPath(shard, owner: rootOptions.owner, client)
            guard path.names.isEmpty else { return try await findShard(of: path, client) }
            let reference =
                shard.bytes.last == UInt8(ascii: "/") ? "\(path.root)" : shard.description
            let source = try await client.shardSource(of: reference, owner: rootOptions.owner)
            let wanted = min(max(0, number ?? 0), Int(Int32.max))
            let table = try await client.shardTable(source, numbers: wanted...wanted)
            let count = table.shardCount ?? table.shards.count
            guard number != nil || count == 1,
                let found = table.shards.first(where: { $0.number == number ?? 0 })
            else {
                throw CommandOutcome(
                    .refused,
                    "\(shard) has the shards 0 to \(count - 1); name one, as in: ingest-cli shards why \(shard) 0"
                )
            }
            return (
                found.cid,
                "Shard \(found.number) of \(shard) (\(ByteCountText.text(Int(clamping: found.payloadBytes))))"
            )
        }

        /// The shard with most of the file's bytes, unless a number is given.
        private func findShard(of path: ContentPath, _ client: ServiceClient) async throws -> (
            cid: String, title: String
        ) {
            let shards: [FilePlacement.Shard]
            do {
                shards = try await client.placement(in: path.root, path: path.names).shards
            } catch ClientError.refused(let document)
                where document.status == 404
                && Int(String(decoding: path.lastName, as: UTF8.self)) != nil
            {
                throw CommandOutcome(
                    .refused,
                    "there is no file \(shard); for a shard number, write a space in place of the slash"
                )
            }
            let numbers = CapacityDocument.list(shards.map { "\($0.number)" })
            guard
                let found = shards.filter({ number ?? $0.number == $0.number }).max(by: {
                    $0.bytes < $1.bytes
                })
            else {
                throw CommandOutcome(
                    .refused,
                    shards.isEmpty
                        ? "\(shard) has no readable block of its own"
                        : "\(shard) is only in the shards \(numbers)")
            }
            if shards.count > 1, number == nil {
                Console.notify(
                    "\(shard) is in the shards \(numbers); add a number to choose another")
            }
            return (
                found.cid,
                "Shard \(found.number), which has \(ByteCountText.text(Int(clamping: found.bytes))) of \(shard),"
            )
        }

        static func table(of why: ShardWhy) -> TextTable {
            let head = [why.chosenDisks == nil ? "PEER" : "DISK", "HOLDS IT", "VERDICT"]
            var table = TextTable(head)
            table.terminalLayout = TerminalLayout(
                columns: head, elastic: [head[0], "VERDICT"], titles: ["PEER": "SERVER"])
            let (verdicts, chosen) = (
                why.diskVerdicts ?? why.verdicts, why.chosenDisks ?? why.chosen
            )
            var seen: Set<String> = []
            let ids = verdicts.map(\.holderID) + chosen + (why.holders ?? []).map(\.holderID)
            for id in ids where seen.insert(id).inserted {
                let verdict = verdicts.first { $0.holderID == id }
                let replica = why.holders?.first { $0.holderID == id }
                let holds = replica.map { holder -> String in
                    let state = holder.state == "stored" ? "yes" : holder.state
                    return holder.fragment.map { "\(state), fragment #\($0)" } ?? state
                }
                table.add([
                    holderText(
                        replica?.id ?? verdict?.id ?? id, replica?.name ?? verdict?.name,
                        replica?.disk ?? verdict?.disk),
                    holds ?? (why.holders == nil ? "unknown" : "no"),
                    verdict?.verdict ?? (chosen.contains(id) ? "chosen" : "-"),
                ])
            }
            return table
        }

        private func print(_ why: ShardWhy) throws {
            try Console.shared.printLine(
                (why.cause?.message ?? "shard \(why.number) of upload \(why.upload)") + ", "
                    + "\(ByteCountText.text(Int(clamping: why.neededBytes))) needed, decided "
                    + "\(why.decidedAt) at log index \(why.logIndex) with placement rules \(why.rulesVersion)"
            )
            if let error = why.historyError {
                try Console.shared.printLine("the reasons are not available: \(error)")
            }
            try Self.table(of: why).print()
            for holder in why.holders ?? [] {
                guard let number = holder.fragment, let file = holder.file else { continue }
                try Console.shared.printLine("fragment #\(number) is the file shards/\(file).*.car")
            }
            if let erasure = why.erasure {
                try ShardsCommand.print(erasure: erasure, why.toleratedFailures)
            }
            if why.misplaced == true { try Console.shared.printLine("the shard is misplaced") }
            if why.isReplayedEqually == true {
                try Console.shared.printLine("the archived log reproduces the decision")
            }
        }
    }
}
