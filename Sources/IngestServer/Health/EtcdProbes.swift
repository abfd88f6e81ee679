import Multiformats
import ReplicatedLog

/// What health and readiness learn from etcd. The defaults describe a standalone daemon.
package struct EtcdProbes: Sendable {
    /// Whether each voter's etcd works; empty unless the peers manage etcd.
    package var voters: @Sendable () async throws -> [PeerID: Bool] = { [:] }
    /// `false` until this peer's own voter, if it has one, has rejoined the others.
    package var isVoterReady: @Sendable () -> Bool = { true }
    package var storage: @Sendable () async throws -> EtcdStorageStatus = { EtcdStorageStatus() }

    package init() {}
}
