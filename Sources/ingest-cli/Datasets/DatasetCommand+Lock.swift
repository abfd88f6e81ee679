import ArgumentParser
import IngestAPI
import IngestClient

extension DatasetCommand {
    struct Lock: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "lock", abstract: "Protect a version from every token until a date.",
            discussion: """
                Until the lock ends, no token can remove the version, let it expire or lower its \
                redundancy. A lock can be extended, but never shortened. Requires the manage or \
                admin scope.

                Examples:
                  ingest-cli dataset lock photos@7 --for 30d
                  ingest-cli dataset lock photos@paper --until 2035-01-01T00:00:00Z
                """)

        @Argument(help: "NAME@VERSION, or NAME for the newest version.")
        var reference: String

        @Option(
            name: .customLong("for"),
            help: ArgumentHelp("How long the lock lasts, e.g. 30d.", valueName: "duration"))
        var duration: String?

        @Option(help: ArgumentHelp("When the lock ends, in RFC 3339.", valueName: "time"))
        var until: String?

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            guard (duration == nil) != (until == nil) else {
                throw ValidationError("Specify either --for or --until.")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                let target = try await DatasetTarget(reference, owner: rootOptions.owner, client)
                let version = try await client.lock(
                    target.version ?? "latest", of: target.dataset, for: duration, until: until)
                let end = version.lockedUntil?.description ?? "now"
                try service.report(version, as: "\(version.reference) is locked until \(end)")
                if let warning = version.warning { Console.shared.warn(warning) }
            }
        }
    }
}
