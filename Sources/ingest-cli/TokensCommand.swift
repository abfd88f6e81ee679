import ArgumentParser
import IngestAPI
import ShardPlanner

struct TokensCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tokens",
        abstract: "List, create and revoke cluster-wide access tokens.",
        discussion: """
            These commands do not cover the tokens in a peer's api.token-file.

            Examples:
              ingest-cli tokens add read,ingest --name lab --expire-in 90d > lab.token
              ingest-cli tokens rm lab
            """,
        subcommands: [List.self, Add.self, Remove.self], defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List tokens. Secret values are not shown.")

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let tokens = try await service.withClient { try await $0.tokens() }
            if service.isJSON {
                for token in tokens { try Console.shared.printLine(JSONBody.encode(token)) }
                return
            }
            var table = TextTable(["TOKEN", "NAME", "FOR", "UNTIL", "QUOTA"])
            table.rightAligned = [4]
            for token in tokens {
                table.add([
                    token.id, token.name, token.scopes.joined(separator: ","),
                    token.expireAt?.description ?? "-",
                    token.quotaBytes.map { ByteCountText.text(Int(clamping: $0)) } ?? "-",
                ])
            }
            try table.print()
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a token and print its secret, which is shown only once.")

        @Argument(help: "Comma-separated scopes: read, ingest, metrics or admin.")
        var scopes: String

        @Option(help: "Name that identifies the token's user or purpose.")
        var name = ""

        @Option(help: "Token lifetime, e.g. 30d. Default: valid until revoked.")
        var expireIn: String?

        @Option(help: "Storage quota for the token, e.g. 500GiB.")
        var quota: String?

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let byteCount = try quota.map { String(try FlagValue.size($0, flag: "--quota")) }
            let query = [
                ("scopes", scopes), ("name", name), ("expire-in", expireIn), ("quota", byteCount),
            ].compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
            let made = try await service.withClient { try await $0.addToken(query) }
            try Console.shared.printLine(
                service.isJSON ? JSONBody.encode(made) : Array((made.token ?? "").utf8))
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm", abstract: "Revoke a token on all peers.")

        @Argument(
            help: ArgumentHelp("Token ID or name, as shown by tokens ls.", valueName: "token"))
        var id: String

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                try await client.removeToken(id)
                try service.report(["id": id], as: "revoked \(id)")
            }
        }
    }
}
