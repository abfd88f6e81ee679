import ArgumentParser
import IngestAPI
import IngestClient

extension DatasetCommand {
    struct Tag: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "tag", abstract: "Give a version a name, and protect it from removal.",
            discussion: """
                A tagged version is permanent, and neither `prune` nor `rm` removes it. To move a \
                tag to another version, untag it first.

                Examples:
                  ingest-cli dataset tag photos@7 paper
                  ingest-cli get photos@paper
                """)

        @Argument(help: "NAME@VERSION, or NAME for the newest version.")
        var reference: String

        @Argument(help: "Letters, digits, '.', '_' and '-', but neither a number nor 'latest'.")
        var tag: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let target = try await DatasetTarget(reference, owner: rootOptions.owner, client)
                let version = try await client.addTag(
                    tag, to: target.version ?? "latest", of: target.dataset)
                try service.report(version, as: "tagged \(version.reference) as \(tag)")
                if let warning = version.warning { Console.shared.warn(warning) }
                await NameWarning.show(forTag: tag, of: version, client)
            }
        }
    }

    struct Untag: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "untag", abstract: "Remove a tag.",
            discussion: """
                The version stays, but retention may then remove it. Requires the manage or admin \
                scope.

                Examples:
                  ingest-cli dataset untag photos paper
                  ingest-cli dataset untag photos@paper
                """)

        @Argument(help: "NAME, NAME@VERSION or NAME@TAG.")
        var reference: String

        @Argument(help: "The tag to remove. Default: the one in NAME@TAG.")
        var tag: String?

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let target = try await DatasetTarget(reference, owner: rootOptions.owner, client)
                let selector = reference.utf8.dropFirst(target.dataset.name.utf8.count + 1)
                guard let tag = tag ?? (selector.isEmpty ? nil : String(selector)) else {
                    throw CommandOutcome(.local, "specify the tag to remove from '\(reference)'")
                }
                if let number = target.version {
                    let version = try await client.catalogVersion(number, of: target.dataset)
                    guard version.tags.contains(tag) else {
                        throw CommandOutcome(
                            .refused,
                            "\(version.reference) does not have the tag '\(tag)'; "
                                + "ingest-cli versions lists the tags")
                    }
                }
                let version = try await client.removeTag(tag, from: target.dataset)
                try service.report(version, as: "removed the tag \(tag) from \(version.reference)")
            }
        }
    }
}
