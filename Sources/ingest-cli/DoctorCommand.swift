import ArgumentParser
import IngestAPI
import IngestClient

struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check the connection, token, versions and cluster health.",
        discussion: """
            Checks each address in --api. Exits with 3 if one responds but a check finds a problem.

            Examples:
              ingest-cli doctor --api https://store.example.org:9094
            """)

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let configurations = try service.configurations()
        var (problems, working) = ([String](), [(ServiceConfiguration, PeerDocument)]())
        var failure: ClientError?
        for configuration in configurations {
            do {
                let peer = try await ServiceClient.withClient([configuration]) {
                    try await checkAddress(of: $0, &problems)
                }
                if let (first, known) = working.first, peer.id != known.id,
                    !known.clusterPeers.contains(peer.id)
                {
                    problems.append(
                        "\(configuration.baseURL) and \(first.baseURL) belong to different "
                            + "clusters; list only the addresses of one")
                } else {
                    working.append((configuration, peer))
                }
            } catch let error as ClientError where configurations.count > 1 {
                problems.append("\(configuration.baseURL) does not work: \(error)")
                failure = failure ?? error
            }
        }
        if working.isEmpty, let failure {
            try problems.forEach(report)
            throw CommandOutcome(CommandOutcome(failure).code, "none of the addresses works")
        }
        let health = try await ServiceClient.withClient(working.map(\.0), checkHealth)
        problems = health.problems + problems
        try problems.forEach(report)
        guard problems.isEmpty else { throw CommandOutcome(.partial, nil) }
        try report(health.conclusion)
    }

    private func checkAddress(of client: ServiceClient, _ problems: inout [String]) async throws
        -> PeerDocument
    {
        let version = try await client.version().version
        try report("connected to \(client.address), version \(version)")
        let peer = try await client.identity()
        try report("access granted by server \(peerText(peer.id, peer.peername))")
        let mismatch =
            "ingest-cli is version \(Version.text) but the daemon is \(version); "
            + "install matching versions"
        if version != Version.text, !problems.contains(mismatch) { problems.append(mismatch) }
        return peer
    }

    /// - Returns: The conclusion applies only if no check has found a problem.
    private func checkHealth(_ client: ServiceClient) async throws -> (
        problems: [String], conclusion: String
    ) {
        do {
            let health = try await client.healthReport()
            try report(health.headline)
            health.printNotes()
            let problems = service.isJSON ? health.issues.map(\.line) : HealthText(health).lines
            return (problems, health.allClear)
        } catch ClientError.refused(let document) where document.status == 403 {
            try report("skipped the cluster health check: \(document.message)")
            return (
                try await problemsWithoutReport(client),
                "the other checks passed, but the cluster's health is unknown"
            )
        }
    }

    /// For a token without the read scope.
    private func problemsWithoutReport(_ client: ServiceClient) async throws -> [String] {
        var problems: [String] = []
        do {
            let unhealthy = try await client.datasets(named: nil, owner: nil).filter {
                $0.health != "healthy"
            }
            problems = Set(
                unhealthy.map { "\($0.name.isEmpty ? $0.root : $0.name) is \($0.health)" }
            ).sorted().map { "\($0); tell an operator" }
        } catch ClientError.refused(let document) where [403, 404].contains(document.status) {
            try report("skipped the check of this token's datasets: \(document.message)")
        }
        // This throws if an upload would be refused, which must not hide the cause.
        if problems.isEmpty { _ = try await client.plan(fileByteCounts: [1 << 20], []) }
        return problems
    }

    private func report(_ text: String) throws { try service.report(["found": text], as: text) }
}
