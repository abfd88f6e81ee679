import ArgumentParser
import IngestAPI
import IngestClient

extension DatasetCommand {
    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Remove a dataset with all of its versions, or one version.",
            discussion: """
                Until --keep-for has passed, `dataset restore` undoes the removal. Other datasets \
                and pins with the same content are not affected. A tagged version must be untagged \
                first. Requires the manage or admin scope.

                Examples:
                  ingest-cli dataset rm photos@3
                  ingest-cli dataset rm --now scratch
                """)

        @Argument(help: "NAME for a dataset, or NAME@VERSION.")
        var reference: String

        @OptionGroup var removal: RemovalFlags
        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let removed = try await remove(client)
                for version in removed {
                    let end = removal.now ? nil : version.removedUntil
                    let undo = end.map { "; `dataset restore` can undo this until \($0)" } ?? ""
                    try service.report(
                        version, as: "removed \(version.reference) \(version.pin.root)\(undo)")
                }
                if removed.isEmpty { Console.notify("'\(reference)' had no version to remove") }
            }
        }

        private func remove(_ client: ServiceClient) async throws -> [CatalogVersion] {
            var target = try await DatasetTarget(
                reference, owner: rootOptions.owner, in: removal.now ? .any : .pinned, client)
            // Only the user can confirm the removal of another owner's data.
            target.dataset.owner = rootOptions.owner
            let window = removal.undoWindow
            guard let version = target.version else {
                return try await client.removeDataset(target.dataset, undoWindow: window)
            }
            if removal.now, reference.hasSuffix("@latest") {
                // The service refuses a reference that can mean a live or a removed version.
                _ = try await client.previewRemoval(
                    reference, owner: rootOptions.owner, isImmediate: true, sparesLive: false,
                    takesAll: false)
            }
            return [try await client.removeVersion(version, of: target.dataset, undoWindow: window)]
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore", abstract: "Restore removed versions of a dataset.",
            discussion: """
                NAME undoes the dataset's last removal as a whole, such as one `prune` or `dataset \
                rm`. Versions get their numbers back.

                Examples:
                  ingest-cli versions photos --removed
                  ingest-cli dataset restore photos@3
                  ingest-cli dataset restore photos
                """)

        @Argument(help: "NAME for the last removal, or NAME@VERSION.")
        var reference: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let restored = try await restore(client)
                for version in restored {
                    try service.report(
                        version, as: "restored \(version.reference) \(version.pin.root)")
                }
                if restored.isEmpty { Console.notify("'\(reference)' has nothing to restore") }
            }
        }

        private func restore(_ client: ServiceClient) async throws -> [CatalogVersion] {
            let target = try await DatasetTarget(
                reference, owner: rootOptions.owner, in: .removedFirst, client)
            guard let version = target.version else {
                return try await client.restoreDataset(target.dataset)
            }
            return [try await client.restoreVersion(version, of: target.dataset)]
        }
    }
}
