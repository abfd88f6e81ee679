import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats

extension PinCommand {
    struct Update: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "update",
            abstract: "Change the options of a pin without uploading it again.",
            discussion: """
                Omitted options keep their values. Replicas are added, moved or deleted in the \
                background.

                A name changes only its newest version, and later versions inherit the change; \
                `dataset set` changes all. A CID changes your claims on that root, or every claim \
                if you are an admin. Shortening a lifetime requires the manage or admin scope.

                Examples:
                  ingest-cli pin update photos --copies 3
                  ingest-cli pin update photos --erasure 4+2
                  ingest-cli pin update photos@3 --no-expiry
                """)

        @Argument(help: "Dataset name, NAME@VERSION or root CID.")
        var root: String

        @Option(
            name: .shortAndLong,
            help: "Move the version to this dataset; an empty name makes it a plain pin.")
        var name: String?

        @OptionGroup var policy: PolicyFlags

        @Option(help: "Expire the pin after this duration from now, e.g. 7d.")
        var expireIn: String?

        @Option(help: "Expire the pin at this time, e.g. 2030-01-31T12:00:00Z.")
        var expireAt: String?

        @Flag(help: "Make the pin permanent.")
        var noExpiry = false

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            guard try !changes().isEmpty else {
                throw ValidationError("Specify at least one option to change, e.g. --copies 2.")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                let note = try await noteOnOlderVersions(client)
                let pin = try await client.updatePin(
                    root, owner: rootOptions.owner, changes: try changes())
                try PinCommand.show(pin, asJSON: service.isJSON)
                if let note { Console.notify(note) }
            }
        }

        /// A bare name reads like the whole dataset, but means its newest version.
        private func noteOnOlderVersions(_ client: ServiceClient) async throws -> String? {
            // Text that is not a CID is a name.
            guard (try? CID(root)) == nil else { return nil }
            let entry: CatalogEntry
            do {
                entry = try await client.catalogEntry(
                    DatasetAddress(root, owner: rootOptions.owner))
            } catch ClientError.refused {
                // The root names one version, or the update reports what is wrong with it.
                return nil
            }
            guard entry.versions > 1, let newest = entry.latest else { return nil }
            return
                "only \(newest.reference), the newest of \(entry.versions) versions, was changed; "
                + "ingest-cli dataset \(name == nil ? "set" : "rename") changes all of them"
        }

        private func changes() throws -> [QueryItem] {
            let items = [QueryItem](nonEmpty: [
                "name": name, "expire-in": expireIn, "expire-at": expireAt,
            ])
            let unset = (name == "" ? ["name"] : []) + (noExpiry ? ["expiry"] : [])
            return try items + policy.queryItems()
                + unset.map { QueryItem(name: "unset", value: $0) }
        }
    }
}
