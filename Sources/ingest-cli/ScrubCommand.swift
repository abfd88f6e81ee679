import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct ScrubCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "scrub",
        abstract: "Show or start the integrity check of one server's shards.",
        discussion: """
            Each server periodically reads and verifies its shards (see storage.scrub-rate and \
            storage.scrub-period). Corrupt replicas are repaired from other servers. This command \
            applies to the server at --api and exits with code 4 if its last scrub found corruption.

            Examples:
              ingest-cli scrub --start --wait
            """)

    @Flag(help: "Start a scrub now.")
    var start = false

    @Flag(help: "Wait for the scrub to complete.")
    var wait = false

    @OptionGroup(title: "Service options") var service: ServiceOptions

    private static let interval = Duration.seconds(1)

    func run() async throws {
        let status = try await service.withOnePeer { client in
            var status = start ? try await client.beginScrub() : try await client.scrubStatus()
            while wait, status.began != nil, status.ended == nil {
                try await Task.sleep(for: Self.interval)
                status = try await client.scrubStatus()
            }
            return status
        }
        try Console.shared.printLine(
            service.isJSON ? JSONBody.encode(status) : Array(Self.text(status).utf8))
        guard status.damaged == 0 else {
            throw CommandOutcome(
                .verificationFailed,
                "corrupt replicas found: \(status.damaged); run ingest-cli shards to check their repair"
            )
        }
    }

    private static func text(_ status: ScrubStatus) -> String {
        let peer = peerText(status.peer, status.peername)
        guard let began = status.began else { return "\(peer): no scrub has run yet" }
        let found =
            "\(status.whole) replicas intact, \(status.damaged) corrupt, "
            + ByteCountText.text(Int(clamping: status.bytes))
        guard let ended = status.ended else {
            return "\(peer): scrub in progress since \(began): \(found) so far"
        }
        return "\(peer): scrub ran from \(began) to \(ended): \(found)"
    }
}
