import EtcdClient
import Logging
import PeerRuntime
import PeerTransport
import Pinset
import ReplicatedLog

/// Jobs that keep other servers and an external etcd usable. They run even without quorum.
extension ClusterConnection {
    private static let addressRefreshInterval = Duration.seconds(30)
    /// An etcd that is full of live keys must not be defragmented continuously.
    private static let reclaimPause = Duration.seconds(300)

    /// Resolves the names of all members and voters, also of those that no call has needed yet.
    func refreshAddresses(ofMembersIn driver: any ReplicatedState) async throws {
        while true {
            // A peer that cannot read its state knows no members, and its own service reports why.
            let addresses = try? await driver.read { $0.members.flatMap(\.addresses) }
            for address in addresses ?? [] { peers.refreshHost(of: address) }
            for host in etcd.endpoints.compactMap(EtcdRoutes.hostName) { peers.hosts.refresh(host) }
            try await Task.sleep(for: Self.addressRefreshInterval)
        }
    }

    /// Compacts a shared external etcd whenever it is out of space.
    func reclaimEtcdSpace(every interval: Duration, log: Logger) async throws {
        guard compaction == .unlessShared else { return }
        while true {
            try await Task.sleep(for: interval)
            do {
                guard try await compaction.reclaimSpace(on: etcd) else { continue }
                log.warning("etcd was out of space; compacted the history of all its keys")
                try await Task.sleep(for: Self.reclaimPause)
            } catch let error as EtcdError {
                // `health` reports an etcd that is unreachable or full, or that refuses compaction.
                log.debug("cannot reclaim space in etcd", metadata: ["error": "\(error)"])
            }
        }
    }
}
