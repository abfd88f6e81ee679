import ArgumentParser
import IngestAPI
import IngestClient

struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check the connection, token, versions and cluster health.",
        discussion: """
            Exits with 3 if the daemon responds but a check finds a problem.

            Examples:
              ingest-cli doctor --api https://store.example.org:9094
            """)

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let problems = try await service.withClient { client in
            let version = try await client.version().version
            try report("connected to \(client.address), version \(version)")
            let peer = try await client.identity()
            try report("access granted by peer \(peerText(peer.id, peer.peername))")
            var problems = try await clusterProblems(client)
            if version != Version.text {
                problems.append(
                    "ingest-cli is version \(Version.text) but the daemon is \(version); "
                        + "install matching versions")
            }
            return problems
        }
        try problems.forEach(report)
        guard problems.isEmpty else { throw CommandOutcome(.partial, nil) }
        try report("nothing is wrong")
    }

    private func clusterProblems(_ client: ServiceClient) async throws -> [String] {
        do {
            let health = try await client.requireHealthReport()
            try report(health.headline)
            health.printNotes()
            return service.isJSON ? health.issues.map(\.line) : HealthText(health).lines
        } catch ClientError.refused(let document) where document.status == 403 {
            try report("skipped the cluster health check: \(document.message)")
            // A token without the read scope can still test whether an upload would be accepted.
            _ = try await client.plan(fileByteCounts: [1 << 20], [])
            return []
        }
    }

    private func report(_ text: String) throws { try service.report(["found": text], as: text) }
}
