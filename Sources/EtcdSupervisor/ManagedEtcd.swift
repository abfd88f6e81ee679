import ClusterCore
import EtcdClient
import Logging
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import ReplicatedLog
import Synchronization

/// This peer's own etcd: starts it when the cluster asks for it, keeps it running, and tells the client
/// where the voters are. RFC 0008 has the states.
package final class ManagedEtcd: Sendable {
    /// Time between two looks at who the members are.
    package static let interval = Duration.seconds(1)

    package let settings: EtcdSettings
    package let client: EtcdClient
    package let keys: EtcdLogKeys
    package let timers: Timers
    package let log: Logger
    let peerClient: PeerClient
    let cluster: String
    let gracePeriod: Duration
    let process: ProcessNonce
    let file: Mutex<ClusterFile>
    /// The member's own word, when it last ended, that it was removed.
    package let isRemoved = Mutex(false)
    /// The running etcd, with its member ID if it was started to join. Shared with the steering task.
    let running = Mutex<(child: ChildProcess, joinedID: UInt64?)?>(nil)
    let pace: PollingPace
    let hasReturned = Atomic(false)

    /// Whether this peer's voter has had a leader since the start, or the peer was not a voter.
    package var isVoterReady: Bool { hasReturned.load(ordering: .relaxed) }

    /// - Parameters:
    ///   - namespace: Begins all keys, as for the log.
    ///   - cluster: The fingerprint of the secret.
    ///   - process: That of the log, which keeps this peer alive.
    ///   - gracePeriod: How long a voter is down before it is replaced.
    package init(
        settings: EtcdSettings, file: ClusterFile, client: EtcdClient, namespace: String,
        peerClient: PeerClient, cluster: String, process: ProcessNonce, gracePeriod: Duration,
        timers: Timers = Timers(),
        log: Logger
    ) {
        self.timers = timers
        pace = PollingPace(interval: timers.voters)
        self.gracePeriod = gracePeriod
        self.process = process
        self.settings = settings
        self.client = client
        self.peerClient = peerClient
        self.cluster = cluster
        self.log = log
        keys = EtcdLogKeys(namespace: namespace)
        self.file = Mutex(file)
        client.use(file.endpoints)
    }

    /// Runs until the task is cancelled; then the member is stopped.
    ///
    /// - Parameter peers: Addresses of other peers as the state has them.
    package func run(peers: @escaping @Sendable () async -> [String]) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.live() }
            group.addTask { try await self.followMembers(peers) }
            group.addTask { try await self.keepRoom() }
            group.addTask { try await self.waitForOwnVoter() }
            group.addTask { try await self.limitOutput() }
            group.addTask {
                try FileSystem.makeDirectory(self.settings.directory, permissions: 0o700)
                let path = Ballast.path(in: self.settings.directory)
                try await Ballast(path: path, log: self.log).keep()
            }
        }
    }

    private func limitOutput() async throws {
        while true {
            try await Task.sleep(for: timers.voters)
            do {
                try settings.output.trim()
            } catch {
                log.warning("cannot shorten etcd's log file", metadata: ["error": "\(error)"])
            }
        }
    }

    func remember(_ change: (inout ClusterFile) -> Void) {
        let changed = file.withLock { file -> ClusterFile? in
            let former = file
            change(&file)
            return file == former ? nil : file
        }
        do {
            try changed?.save(to: settings.dataDirectory)
        } catch {
            // It is asked for anew at the next start.
            log.warning(
                "cannot save cluster.json", metadata: ["error": "\(error)"])
        }
    }
}
