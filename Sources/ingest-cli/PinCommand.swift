import ArgumentParser
import IngestAPI
import Multiformats

struct PinCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pin", abstract: "List, add, update, remove and restore pins.",
        discussion: """
            A root is a CID or a pin name. Pins with the same name and owner are versions of one \
            dataset, and the name refers to the one that was added last.

            Examples:
              ingest-cli pin ls --name photos
              ingest-cli pin update photos --rmin 2 --rmax 2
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
                A name removes only its newest version.

                Examples:
                  ingest-cli pin rm photos
                  ingest-cli pin rm --now photos
                """)

        @Argument(help: "Root CIDs or pin names.")
        var roots: [String]

        @Option(help: "How long to keep the shards, e.g. 30m or 7d.")
        var keepFor = "24h"

        @Flag(help: "Delete the shards immediately, even if the pin was removed earlier.")
        var now = false

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                for root in roots {
                    let pin = try await client.removePin(
                        root, owner: rootOptions.owner, keepingFor: now ? nil : keepFor)
                    var text = "removed \(pin.cid)"
                    if !now, let end = pin.expireAt {
                        text += "; `pin restore` can undo this until \(end)"
                    }
                    try Console.shared.printLine(
                        service.isJSON ? JSONBody.encode(pin) : Array(text.utf8))
                }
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

        @Argument(help: "Root CIDs or pin names.")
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
                    try Console.shared.printLine(
                        service.isJSON ? JSONBody.encode(pin) : Array(text.utf8))
                }
            }
        }
    }
}
