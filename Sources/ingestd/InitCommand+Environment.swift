import ArgumentParser
import AsyncSupport
import EtcdSupervisor
import Foundation
import Logging
import PeerRuntime
import PeerTransport
import PosixIO

extension InitCommand {
    /// Creates the data directory for `ingestd --init`. Repeating an interrupted call is safe.
    static func run(_ environment: InitEnvironment, settings: SettingOptions, values: SettingValues)
        async throws
    {
        var command = try parse(["--data", settings.data.directory])
        command.tls = environment.tlsAddress.map { [$0] } ?? []
        command.disks = try DiskList(values, dataDirectory: settings.data.directory).paths
        command.areDisksConfigured = true
        var membership: Membership?
        if let (peers, secret) = environment.cluster {
            guard !values.text(.advertise).isEmpty else {
                throw ValidationError(
                    "INGESTD_INIT_PEERS requires INGESTD_CLUSTER_ADVERTISE, this server's HOST:PORT"
                )
            }
            membership = try await findCluster(
                own: values.text(.advertise), peers: peers, secret: secret,
                log: .daemon(.notice, isJSON: values.text(.logFormat) == "json"))
        }
        try await command.create(
            membership, adminToken: environment.adminToken, daemonValues: values)
    }

    private static func findCluster(
        own: String, peers: [String], secret: ClusterKeyring, log: Logger
    ) async throws -> Membership {
        let workers = try WorkerPool(name: "join", threadCount: 1)
        defer { workers.shutDown() }
        let client = PeerClient(
            credentials: try secret.makeVisitorCredentials(),
            workers: workers)
        return try await Backoff(first: .milliseconds(250), limit: .seconds(5)).poll {
            var members: [String: ClusterInfo] = [:]
            for address in peers where address != own {
                do {
                    let info = try await client.clusterInfo(at: address)
                    try info.check(cluster: secret.named(by: info).fingerprint, now: .wallClock())
                    members[address] = info
                } catch {
                    log.notice("server is not available", metadata: ["error": "\(error)"])
                }
            }
            switch BootstrapPlan(
                own: own, peers: peers, isMember: members.mapValues { !$0.endpoints.isEmpty })
            {
            case .create: return (secret, ClusterFile(), [:])
            case .join(let address):
                if let member = members[address] { try secret.checkS3Keys(against: member) }
                return (
                    members[address].map(secret.named) ?? secret, ClusterFile(joins: address),
                    members[address].map { defaults(from: $0) } ?? [:]
                )
            case .wait(let missing):
                log.notice(
                    "waiting for all initial servers before creating a cluster",
                    metadata: ["peers": "\(missing.joined(separator: ","))"])
                return nil
            }
        }
    }
}
