import ArgumentParser
import IngestAPI
import PosixIO
import ShardPlanner

struct TokensCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tokens",
        abstract: "List, create, rotate and revoke cluster-wide access tokens.",
        discussion: """
            These commands do not cover the tokens in a server's api.token-file.

            Examples:
              ingest-cli tokens add read,ingest --name lab --expire-in 90d > lab.token
              ingest-cli tokens add read,manage --name lab --label alice > alice.token
              ingest-cli tokens add read,ingest --name ml --dataset 'ml-*' --read-dataset 'lab-*' > ml.token
              ingest-cli tokens add read --name guest --dataset 'public/*' > guest.token
              ingest-cli tokens rotate lab --overlap 1h --expire-in 90d > lab.token.new
              ingest-cli tokens rm lab
            """,
        subcommands: [List.self, Add.self, Rotate.self, Remove.self],
        defaultSubcommand: List.self)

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
            var table = TextTable([
                "TOKEN", "NAME", "FOR", "UNTIL", "QUOTA", "OWNER", "DATASETS", "LABEL", "USED",
                "REMOVED",
            ])
            table.rightAligned = [4, 8, 9]
            table.terminalLayout = TerminalLayout(
                columns: ["TOKEN", "NAME", "FOR", "USED", "QUOTA"],
                extras: ["DATASETS", "LABEL", "UNTIL", "OWNER", "REMOVED"], elastic: ["NAME"],
                kept: ["DATASETS", "LABEL", "UNTIL"])
            for token in tokens {
                table.add([
                    token.id, token.name, token.scopes.joined(separator: ","),
                    token.expireAt?.description ?? "-",
                    token.quotaBytes.map { ByteCountText.text(Int(clamping: $0)) } ?? "-",
                    token.owner ?? token.id, token.patternText,
                    token.label ?? "-",
                    (token.usedBytes ?? token.quotaUsedBytes).map {
                        ByteCountText.text(Int(clamping: $0))
                    } ?? "-",
                    token.removedBytes.map { ByteCountText.text(Int(clamping: $0)) } ?? "-",
                ])
            }
            try table.print()
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a token and print its secret, which is shown only once.",
            discussion: """
                A token with the scope read can read the datasets of all owners, unless --dataset or \
                --read-dataset restricts it.

                In a pattern, * also matches /, and a comma is an ordinary character. A token with \
                only --read-dataset patterns writes nothing. An admin token cannot be restricted.

                Example:
                  ingest-cli tokens add read,ingest,manage --name lab --dataset 'lab-*' > lab.token
                """)

        @Argument(help: "Comma-separated scopes: read, ingest, import, manage, metrics or admin.")
        var scopes: String

        @Option(help: "Owner name. Tokens with the same name share datasets and a quota.")
        var name = ""

        @Option(help: "Who or what uses this token. `tokens ls` and `audit` show it.")
        var label: String?

        @Option(help: "Token lifetime, e.g. 30d. Default: valid until revoked.")
        var expireIn: String?

        @Option(help: "Storage quota of the owner, e.g. 500GiB, or none. Default: unchanged.")
        var quota: String?

        @Option(
            help: ArgumentHelp(
                "Restrict the token to datasets that match, with * and ? as wildcards. Repeatable.",
                valueName: "pattern"))
        var dataset: [String] = []

        @Option(
            help: ArgumentHelp(
                "Like --dataset, but the token can only read these datasets. Repeatable.",
                valueName: "pattern"))
        var readDataset: [String] = []

        @Option(
            help: ArgumentHelp(
                "For the import scope, a URL prefix that the token may import from. Repeatable.",
                valueName: "prefix"))
        var source: [String] = []

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let byteCount = try quota.map {
                $0 == TokenParameters.noQuota ? $0 : String(try FlagValue.size($0, flag: "--quota"))
            }
            let query = [
                ("scopes", scopes), ("name", name), ("label", label), ("expire-in", expireIn),
                ("quota", byteCount),
            ].compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
            let patterns =
                dataset.map { QueryItem(name: "dataset", value: $0) }
                + readDataset.map { QueryItem(name: "read-dataset", value: $0) }
                + source.map { QueryItem(name: "source", value: $0) }
            try PrivateAccess.restrictStandardOutput()
            let made = try await service.withClient { try await $0.addToken(query + patterns) }
            try printSecret(of: made, isJSON: service.isJSON)
            if !name.isEmpty, dataset.isEmpty, readDataset.isEmpty,
                scopes.split(separator: ",").contains("read")
            {
                Console.notify(
                    "this token can also read the datasets of other owners; to keep teams apart, "
                        + "create it with --dataset")
            }
            for (option, given) in [("--dataset", dataset), ("--read-dataset", readDataset)] {
                given.compactMap { TokenParameters.warning(forPattern: $0, option: option) }
                    .forEach(Console.shared.warn)
            }
        }
    }

    struct Rotate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Replace a token and print the new secret, which is shown only once.",
            discussion: "The new token has the same owner, scopes, sources and dataset restriction."
        )

        @Argument(
            help: ArgumentHelp("Token ID or name, as shown by tokens ls.", valueName: "token"))
        var id: String

        @Option(help: "How long the previous token stays valid.")
        var overlap = "1h"

        @Option(
            help: "Lifetime of the new token, e.g. 90d. Default: keep the previous expiry time.")
        var expireIn: String?

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            _ = try FlagValue.duration(overlap, flag: "--overlap")
            let query = [("overlap", overlap), ("expire-in", expireIn)]
                .compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
            try PrivateAccess.restrictStandardOutput()
            let made = try await service.withClient { try await $0.rotateToken(id, query) }
            try printSecret(of: made, isJSON: service.isJSON)
            if expireIn == nil, let end = made.expireAt {
                Console.notify("the new token also expires at \(end); --expire-in sets a lifetime")
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm", abstract: "Revoke a token on all servers.")

        @Argument(
            help: ArgumentHelp("Token ID or name, as shown by tokens ls.", valueName: "token"))
        var id: String

        @Flag(help: "Revoke every token with this name. Otherwise a name must have only one.")
        var all = false

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                try await client.removeToken(id, takesAll: all)
                try service.report(["id": id], as: "revoked \(id)")
            }
        }
    }

    private static func printSecret(of token: TokenDocument, isJSON: Bool) throws {
        try Console.shared.printLine(
            isJSON ? JSONBody.encode(token) : Array((token.token ?? "").utf8))
    }
}

extension TokenDocument {
    /// Such as `ml-* lab-*(read)`.
    fileprivate var patternText: String {
        guard let datasets else { return "*" }
        return (datasets + (readDatasets ?? []).map { "\($0)(read)" }).joined(separator: " ")
    }
}
