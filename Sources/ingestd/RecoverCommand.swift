import ArgumentParser
import ClusterCore
import EtcdSupervisor
import Foundation
import Logging
import Pinset
import PosixIO
import ReplicatedLog

struct RecoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract: "Recover a cluster that has permanently lost quorum.",
        discussion: """
            Stop all peers, then recover on the voter with the highest applied index (see ingestd \
            state check). Commands that only the lost peers had are lost. Shards unknown to the \
            recovered state are moved to the folder 'unknown' in the data directory.

            Example, on the peer with the newest state (10.0.0.1):
              ingestd recover --data ./data --force-new-cluster
              ingestd --data ./data

            Then on every other surviving peer:
              ingestd recover --data ./data --join 10.0.0.1:9096
              ingestd --data ./data
            """)

    @OptionGroup var settings: SettingOptions

    @Flag(help: "Make this peer the only voter, keeping its etcd data.")
    var forceNewCluster = false

    @Flag(
        help: """
            With --force-new-cluster: start an empty etcd from this peer's applied state. Use it if \
            the peer was not a voter or its etcd does not start. Unapplied commands are lost.
            """)
    var fromState = false

    @Option(help: "Join the recovered peer at HOST:PORT (its peer port).")
    var join: String?

    func validate() throws {
        guard forceNewCluster != (join != nil) else {
            throw ValidationError("specify either --force-new-cluster or --join HOST:PORT")
        }
        guard forceNewCluster || !fromState else {
            throw ValidationError("--from-state requires --force-new-cluster")
        }
    }

    func run() async throws {
        let log = Logger.daemon(.warning, isJSON: false)
        let data = settings.data
        let lock = try DirectoryLock(data.directory)
        defer { withExtendedLifetime(lock) {} }
        let configuration = try await settings.load()
        guard let membership = configuration.cluster, case .managed(var file) = membership.etcd
        else {
            throw ValidationError(
                "\(data.directory) does not belong to a cluster with managed etcd")
        }
        let identity = try PeerIdentity.load(from: data.directory)
        let workers = try WorkerPool(name: "recover", threadCount: 1)
        defer { workers.shutDown() }
        let cluster = try ClusterConnection(
            configuration, membership, identity: identity, workers: workers, log: log)
        guard let etcd = cluster.managed else { preconditionFailure("its etcd is managed") }
        if let join {
            let info = try await cluster.peers.clusterInfo(at: join)
            try info.check(cluster: membership.secret.fingerprint, now: .wallClock())
            try await EtcdCompatibility.checkJoin(
                endpoints: info.endpoints, credentials: cluster.credentials, log: log)
            file.joins = join
            file.endpoints = info.endpoints
            file.hasMember = true
            try file.save(to: data.directory)
            try etcd.settings.forget()
            // The state comes anew, from the log or from a peer; shards are found again by it.
            let former = try RebuildCommand.setStateAside(in: data.directory)
            try FileSystem.removeTree(data.directory + "/snapshots")
            if let former { print("the previous state was moved to \(former)") }
            print("this peer will join \(join); start it with: ingestd --data \(data.directory)")
        } else {
            let store = try StateStore(path: data.stateFile)
            let applied = try store.loadState().appliedIndex
            if fromState {
                print(
                    "advancing the new etcd past log index \(applied); this may take a while"
                )
            }
            try store.setHistory(
                try await etcd.recoverAlone(
                    after: applied, startsEmpty: fromState, log: cluster.makeLog()))
            try store.close()
            print("recovered at log index \(applied); start with: ingestd --data \(data.directory)")
        }
    }
}
