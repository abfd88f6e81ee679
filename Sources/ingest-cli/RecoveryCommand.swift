import ArgumentParser
import IngestAPI
import IngestClient

struct RecoveryCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recovery", abstract: "Complete the recovery of a cluster or daemon.",
        discussion: """
            After `ingestd recover`, `restore` or `rebuild`, the state may be older than the disks. \
            Nothing expires, and files are deleted only by --now, until the recovery is finished.

            Examples:
              ingest-cli recovery finish
            """,
        subcommands: [Finish.self])

    struct Finish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Resume automatic deletions after a recovery.",
            discussion: """
                Fails while `ingest-cli health` lists versions or drafts that are on the disks but \
                not in the state. The folder 'unknown' is never deleted. Run the command again for \
                a server that was down or joins later.

                Examples:
                  ingest-cli recovery finish
                """)

        @Flag(help: "Finish although data has not been copied back. It can become unrecoverable.")
        var force = false

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let result = try await service.withClient {
                try await $0.finishRecovery(RecoveryParameters(isForced: force))
            }
            for peer in result.unreachable {
                Console.shared.printError(
                    "warning: server \(peer) is unreachable; if it returns, run this command again")
            }
            for disk in result.unseen ?? [] {
                Console.shared.printError(
                    "warning: the recovery has not seen the disk \(disk); if it still exists, add "
                        + "it with `ingestd disks add`, because it may have data that the state lacks"
                )
            }
            try service.report(
                result,
                as: result.finished.isEmpty
                    ? "no recovery is pending"
                    : "finished the recovery on \(result.finished.count.counting("peer"))")
        }
    }
}
