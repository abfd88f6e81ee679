import ArgumentParser
import IngestAPI
import IngestClient

extension DatasetCommand {
    struct Rollback: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rollback", abstract: "Make an earlier version the newest one again.",
            discussion: """
                Adds a version with the files and attributes of the earlier one. No data is sent, \
                and the versions in between stay, so another rollback undoes it.

                Examples:
                  ingest-cli dataset rollback photos@7
                  ingest-cli dataset rollback -m 'Undo the import' --if-version 9 photos@paper
                """)

        @Argument(help: "NAME@VERSION or NAME@TAG.")
        var reference: String

        @Option(name: .shortAndLong, help: "Describe the new version. Default: the rollback.")
        var message: String?

        @Option(
            help: ArgumentHelp("Fail unless this version is still the newest.", valueName: "number")
        )
        var ifVersion: Int?

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let (source, entry) = try await findSource(client)
                let options = [QueryItem](nonEmpty: [
                    "message": message ?? "Roll back to version \(source.version)",
                    "if-version": ifVersion?.description,
                ])
                let result = try await client.rollBack(to: source, options: options)
                let effect =
                    result.version == entry.latest?.version
                    ? "already has the files of" : "rolled back to"
                try service.report(
                    result,
                    as: "\(result.reference) \(result.pin.root): \(effect) \(source.reference)")
                if result.pin.health == "unavailable" {
                    Console.shared.warn(
                        "some of its data cannot be read now; see ingest-cli status \(entry.name)")
                }
            }
        }

        private func findSource(_ client: ServiceClient) async throws -> (
            CatalogVersion, CatalogEntry
        ) {
            let target = try await DatasetTarget(
                reference, owner: rootOptions.owner, in: .any, client)
            let entry = try await client.catalogEntry(target.dataset)
            guard let number = target.version else {
                throw CommandOutcome(
                    .local,
                    "specify the version, as in \(reference)@1; ingest-cli versions \(reference) "
                        + "lists them")
            }
            let source = try await client.catalogVersion(number, of: target.dataset)
            guard source.removedUntil == nil else {
                throw CommandOutcome(
                    .refused,
                    "\(source.reference) has been removed; first run ingest-cli dataset restore "
                        + source.reference)
            }
            return (source, entry)
        }
    }
}
