import AsyncHTTPClient
import ClusterCore
import EtcdClient
import EtcdSupervisor
import Foundation
import IngestAPI
import IngestServer
import Logging
import NIOCore
import NIOSSL
import PeerRuntime
import PeerTransport
import PosixIO
import ReplicatedLog
import ServiceLifecycle

/// What makes a daemon one of several: its credentials, and its ways to other peers and to their log.
struct ClusterConnection: Sendable {
    let settings: ClusterConfiguration
    let credentials: PeerCredentials
    let peers: PeerClient
    let etcd: EtcdClient
    /// `nil` where somebody else runs etcd.
    let managed: ManagedEtcd?
    /// `false` for the first server of a new cluster, which runs the whole log itself.
    let needsOtherServers: Bool
    private let defaults: (copyCount: Int?, erasure: ErasureParameters?)
    private let process = ProcessNonce()

    private var namespace: String { EtcdCompaction.keyPrefix + settings.secret.fingerprint }

    var compaction: EtcdCompaction {
        guard settings.compactsEtcd else { return .never }
        return managed == nil ? .unlessShared : .always
    }

    init(
        _ configuration: DaemonConfiguration, _ settings: ClusterConfiguration,
        identity: PeerIdentity, workers: WorkerPool, log: Logger
    ) throws {
        self.settings = settings
        defaults = (configuration.copyCount, configuration.erasure)
        let host = settings.advertisedHost(machineName: configuration.machineName)
        credentials = try PeerCredentials(
            secret: settings.secret.current, alsoTrusting: settings.secret.other?.secret,
            identity: identity, addresses: [host, "127.0.0.1", "::1", "localhost"])
        peers = PeerClient(credentials: credentials, workers: workers, timers: configuration.timers)
        let resolver: EtcdRoutes.Resolver = { [hosts = peers.hosts] host, timeout in
            try await hosts.addresses(of: host, timeout: timeout).compactMap(\.ipAddress)
        }
        let file: ClusterFile
        switch settings.etcd {
        case .given(let access, let tls):
            etcd = EtcdClient(
                endpoints: access.endpoints, settings: Self.etcdConnections(tls),
                login: access.login, resolver: resolver)
            managed = nil
            needsOtherServers = true
            return
        case .managed(let made): file = made
        }
        needsOtherServers = file.joins != nil || file.endpoints.count > 1
        etcd = EtcdClient(
            endpoints: [], settings: Self.etcdConnections(credentials.clientConfiguration),
            resolver: resolver)
        managed = ManagedEtcd(
            settings: EtcdSettings(
                dataDirectory: configuration.dataDirectory, peer: identity.peer,
                token: settings.secret.fingerprint, clientAddress: settings.etcdClientAddress,
                memberAddress: settings.etcdPeerAddress, advertisedHost: host,
                quotaByteCount: settings.etcdQuotaByteCount, credentials: credentials),
            file: file, client: etcd,
            namespace: EtcdCompaction.keyPrefix + settings.secret.fingerprint,
            peerClient: peers, cluster: settings.secret.fingerprint, process: process,
            gracePeriod: settings.gracePeriod, timers: configuration.timers, log: log)
    }

    /// A member that lost power says nothing more.
    private static func etcdConnections(_ tls: TLSConfiguration) -> HTTPClient.Configuration {
        var settings = HTTPClient.Configuration(tlsConfiguration: tls)
        settings.http1_1ConnectionDebugInitializer = ConnectionSilence.notice
        return settings
    }

    func makeLog() -> EtcdLog {
        EtcdLog(client: etcd, namespace: namespace, process: process, compaction: compaction)
    }

    var probes: EtcdProbes {
        var probes = EtcdProbes()
        probes.storage = {
            try await EtcdStorageStatus(
                probing: etcd, isManaged: managed != nil, compaction: compaction)
        }
        if let managed {
            probes.voters = { try await managed.voters() }
            probes.isVoterReady = { managed.isVoterReady }
        }
        return probes
    }

    /// For who wants to join.
    var info: ClusterInfo {
        var info = ClusterInfo(
            cluster: settings.secret.fingerprint, endpoints: etcd.endpoints,
            isManaged: managed != nil)
        info.copies = defaults.copyCount
        info.areCopiesChosen = defaults.copyCount != nil
        info.erasure = defaults.erasure?.description
        info.s3Keys = settings.secret.s3KeyFingerprints
        return info
    }
}

/// The etcd of this peer. The group stops it last: all others end with words to it.
struct EtcdService: Service {
    let etcd: ManagedEtcd
    let peer: LocalPeer

    func run() async throws {
        try await cancelWhenGracefulShutdown {
            do {
                try await etcd.run {
                    // Without a state nobody is known.
                    let others = try? await peer.driver.read { [id = peer.id] state in
                        state.members.filter { $0.peer != id }.flatMap(\.addresses)
                    }
                    return others ?? []
                }
            } catch is CancellationError {}
        }
    }
}
