import ArgumentParser
import IngestAPI
import IngestClient

extension PeersCommand {
    struct Demote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "demote",
            abstract: "Move a server's vote to another server, and keep it from voting.",
            discussion: """
                The server keeps its shards and stays a member. The command returns when the server no \
                longer votes. If fewer than three servers may still vote, only one does.

                Examples:
                  ingest-cli peers demote peer3
                  ingest-cli peers demote peer3 --cancel
                """)

        private static let interval = Duration.milliseconds(500)

        @OptionGroup var member: Member

        @Option(
            help: ArgumentHelp(
                "How long to wait for the vote to move. Exit with 3 on timeout.",
                valueName: "duration"))
        var wait = "2m"

        @Flag(help: "Allow the server to be chosen as a voter again.")
        var cancel = false

        func run() async throws {
            let timeout = try FlagValue.duration(wait, flag: "--wait")
            try await member.perform(cancel ? "no longer demoted" : "demoted") { client, id in
                try await client.setDemoted(id, !cancel)
                if !cancel { try await waitForVote(of: id, through: client, timeout: timeout) }
            }
        }

        private func waitForVote(of id: String, through client: ServiceClient, timeout: Duration)
            async throws
        {
            let deadline = ContinuousClock.now + timeout
            while try await client.peers().contains(where: { $0.id == id && $0.isVoter != false }) {
                guard .now < deadline else {
                    throw CommandOutcome(
                        .partial,
                        "\(member.peer) is demoted, but votes until another server can take over; "
                            + "keep it running, and check `ingest-cli health`")
                }
                try await Task.sleep(for: Self.interval)
            }
        }
    }
}
