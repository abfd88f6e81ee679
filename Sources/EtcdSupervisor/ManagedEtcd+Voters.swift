import AsyncSupport
import EtcdClient
import Logging
import Multiformats
import PeerRuntime
import PeerTransport
import Pinset
import Synchronization

/// Tracks the voters, and keeps the client's endpoints current.
extension ManagedEtcd {
    /// Peers with a vote, and whether their members answer.
    package func voters() async throws -> [PeerID: Bool] {
        let members = try await client.listMembers()
        return await withTaskGroup(of: [PeerID: Bool].self) { group in
            for member in members where !member.isLearner {
                // A member that has never started has no name.
                guard let peer = try? PeerID(member.name) else { continue }
                group.addTask {
                    let responds = await self.answers(member)
                    return [peer: responds]
                }
            }
            var voters: [PeerID: Bool] = [:]
            for await voter in group { voters.merge(voter) { $0 || $1 } }
            return voters
        }
    }

    func waitForOwnVoter() async throws {
        try await Backoff(limit: .milliseconds(250)).wait {
            await !Self.isVoterMissing(settings.name, through: client)
        }
        hasReturned.store(true, ordering: .relaxed)
    }

    /// Whether the member with this name may be a voter, and does not take part yet.
    static func isVoterMissing(_ name: String, through client: EtcdClient) async -> Bool {
        do {
            let members = try await client.listMembers()
            guard let own = members.first(where: { $0.name == name && !$0.isLearner }) else {
                return false
            }
            guard let url = own.clientURLs.first else { return true }
            return try await client.status(of: url).leader == 0
        } catch {
            // The member is still starting, and its own task reports any failure.
            return true
        }
    }

    func followMembers(_ peers: @Sendable () async -> [String]) async throws {
        var previous: [String] = []
        while true {
            do {
                let members = try await client.listMembers()
                let urls = members.filter { !$0.isLearner }.flatMap(\.clientURLs).sorted()
                if exchange(&previous, with: urls) != urls || members.contains(where: \.isLearner) {
                    pace.noteChange()
                }
                if !urls.isEmpty {
                    let isOwn = { (url: String) in url == self.settings.clientURL }
                    client.use(urls.filter(isOwn) + urls.filter { !isOwn($0) })
                    let hasData = try settings.hasData
                    remember { file in
                        file.endpoints = urls
                        file.hasMember = file.hasMember || hasData
                    }
                }
            } catch is EtcdError {
                try await ask(await peers())
                pace.noteChange()
            }
            try await pace.sleep(for: Self.interval)
        }
    }

    /// All voters that are known may be gone: other peers may know later ones.
    private func ask(_ peers: [String]) async throws {
        // Without the only voter nobody else can have got a vote. Peers that know others have another log: this one was
        // recovered alone, and they came back.
        if file.withLock({ $0.endpoints }) == [settings.clientURL], try settings.hasData { return }
        let addresses = [file.withLock { $0.joins }].compactMap(\.self) + peers
        var causes: [String] = []
        for address in addresses {
            do {
                let info = try await peerClient.clusterInfo(at: address)
                try info.check(cluster: cluster, now: .wallClock())
                let known = client.endpoints
                client.use(known + info.endpoints.filter { !known.contains($0) })
                return
            } catch is CancellationError {
                throw CancellationError()
            } catch {
                causes.append("\(error)")
            }
        }
        if !causes.isEmpty {
            log.warning(
                "waiting for the cluster", metadata: ["cause": "\(causes.joined(separator: "; "))"])
        }
    }
}
