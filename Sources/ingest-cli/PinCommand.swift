import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats

struct PinCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pin", abstract: "List, add, update, remove and restore pins.",
        discussion: """
            A root is stored while a claim refers to it: a version of a dataset, or a plain pin. \
            NAME (the newest version), NAME@7 and NAME@TAG address one claim, and a CID addresses \
            all claims on that root.

            Examples:
              ingest-cli pin ls --name photos
              ingest-cli pin update photos --copies 3
            """,
        subcommands: [
            List.self, Add.self, Jobs.self, Cancel.self, Update.self, Remove.self, Restore.self,
        ])

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Remove pins and delete the shards that no other pin uses.",
            discussion: """
                Shards are deleted after --keep-for; until then, `pin restore` undoes the removal. \
                A name removes only its newest version; `dataset rm` removes all. A CID removes \
                the versions or the plain pin with that root. With --now, an argument that can \
                mean a live version and another one is refused.

                Examples:
                  ingest-cli pin rm photos
                  ingest-cli pin rm --now photos@3
                  ingest-cli pin rm --dry-run photos
                """)

        @Argument(help: "Dataset names, NAME@VERSION or root CIDs.")
        var roots: [String]

        @Flag(help: "With --now: delete only versions and pins that are already removed.")
        var removed = false

        @Flag(
            help:
                "Accept a CID that is the root of several datasets or pins, and take all live ones."
        )
        var all = false

        @Flag(help: "List the versions and pins that would be removed, and remove nothing.")
        var dryRun = false

        @OptionGroup var removal: RemovalFlags
        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            if removed, !removal.now {
                throw ValidationError("--removed deletes permanently, so it needs --now")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                for root in roots {
                    try await dryRun ? preview(root, client) : remove(root, client)
                }
            }
        }

        private func preview(_ root: String, _ client: ServiceClient) async throws {
            let claims = try await client.previewRemoval(
                root, owner: rootOptions.owner, isImmediate: removal.now, sparesLive: removed,
                takesAll: all)
            for claim in claims {
                try service.report(
                    claim, as: "would \(removal.now ? "delete" : "remove") \(claim.text)")
            }
        }

        private func remove(_ root: String, _ client: ServiceClient) async throws {
            let pin = try await client.removePin(
                root, owner: rootOptions.owner, keepingFor: removal.undoWindow, sparesLive: removed,
                takesAll: all)
            var text = "removed \(pin.cid)"
            if !removal.now, let end = pin.expireAt {
                text += "; `pin restore` can undo this until \(end)"
            }
            try service.report(pin, as: text)
            for claim in pin.claims ?? [] {
                Console.notify("\(removal.now ? "deleted" : "removed") \(claim.text)")
            }
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore", abstract: "Restore removed pins whose shards are still stored.",
            discussion: """
                A name restores its newest removed version.

                Examples:
                  ingest-cli pin ls --removed
                  ingest-cli pin restore photos
                """)

        @Argument(help: "Dataset names, NAME@VERSION or root CIDs.")
        var roots: [String]

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                for root in roots {
                    let (pin, isUnchanged) = try await client.restorePin(
                        root, owner: rootOptions.owner)
                    let text =
                        isUnchanged
                        ? "\(pin.cid) is already pinned; nothing to restore" : "restored \(pin.cid)"
                    try service.report(pin, as: text)
                }
            }
        }
    }
}

extension ClaimDocument {
    var text: String {
        let subject =
            version.map { "\(name)@\($0)" } ?? (name.isEmpty ? "a plain pin" : "the pin '\(name)'")
        let details = tags.map { "tag \($0)" } + (owner.map { ["owner \($0)"] } ?? [])
        return details.isEmpty ? subject : "\(subject) (\(details.joined(separator: ", ")))"
    }
}
