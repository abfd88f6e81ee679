import AsyncSupport
import EtcdClient
import Glibc
import Logging
import PeerRuntime
import PosixIO
import ReplicatedLog
import Synchronization

/// Supervises this peer's etcd process: starts it, joins the cluster and restarts it.
extension ManagedEtcd {
    /// Looks without any answer after which nobody is taken to be there: between two leaders etcd does not
    /// answer either.
    private static let silentLimit = 3
    /// How long a member has to end by itself.
    private static let stopPatience = Duration.seconds(10)

    func live() async throws {
        for name in EtcdProgram.ignoredVariables {
            log.notice("not passing a variable to etcd", metadata: ["variable": "\(name)"])
        }
        if try settings.hasData { await waitForOtherLife(than: settings.formerLives) }
        var backoff = Backoff()
        while !Task.isCancelled {
            let start = ContinuousClock.now
            defer { if .now - start > Self.stopPatience { backoff.reset() } }
            do {
                try await liveOnce()
            } catch let error as EtcdProcessError {
                throw error
            } catch {
                guard !Task.isCancelled else { return }
                // A disk that is full now may have room again.
                log.error("cannot run etcd", metadata: ["error": "\(error)"])
            }
            guard await backoff.wait() else { return }
        }
    }

    /// Waits until the others see no other process alive under this peer's ID: of a copied data directory
    /// and the one it was copied from, two members with one ID could each vote. Whoever is not alone is
    /// refused by name where it takes its own key; where nobody answers, nothing can be known.
    ///
    /// - Parameter former: Processes that ran the member in this very directory, and have ended.
    private func waitForOtherLife(than former: [ProcessNonce]) async {
        var silentCount = 0
        let silentLimit = former.isEmpty ? Self.silentLimit : 1
        while !Task.isCancelled {
            switch await otherLife(than: former + [process]) {
            case false?: return
            case true?:
                silentCount = 0
                log.debug("another process holds this server's lease; delaying the start of etcd")
            case nil: silentCount += 1
            }
            guard silentCount < silentLimit else { return }
            // Cancelled, the loop ends.
            try? await Task.sleep(for: Self.interval)
        }
    }

    /// Whether another process lives under this peer's ID; `nil` when no other voter says.
    private func otherLife(than known: [ProcessNonce]) async -> Bool? {
        let key = keys.life(of: settings.peer)
        let others = client.endpoints.filter { $0 != settings.clientURL }
        if others.isEmpty { return false }
        for other in others {
            do {
                let found = try await client.range(
                    EtcdRange(.one(key)), timeout: .seconds(2), at: other)
                return found.keyValues.contains { found in
                    !known.contains { $0.made(found.value) }
                }
            } catch {
                log.debug("etcd member is unreachable", metadata: ["error": "\(error)"])
            }
        }
        return nil
    }

    private func liveOnce() async throws {
        if try settings.hasData {
            try await runMember(.again)
            if !Task.isCancelled, await isGone() {
                log.notice("this server is no longer a voter; removing its etcd data")
                try settings.removeData()
            } else if !Task.isCancelled, settings.hasLostEntries {
                // Only a leader can have sent the position, so the other voters have quorum.
                log.warning("this server's etcd data was rolled back; rejoining as a new member")
                try settings.setDataAside()
            }
        } else if isFirst {
            try await runMember(.new)
        } else {
            try await joinIfAsked()
        }
    }

    /// The member that begins the cluster, and has not begun it.
    private var isFirst: Bool { file.withLock { $0.joins == nil && !$0.hasMember } }

    private func runMember(
        _ beginning: EtcdSettings.Beginning, joinedID: UInt64? = nil
    ) async throws {
        log.info("starting etcd", metadata: ["address": "\(settings.clientURL)"])
        let known = client.endpoints
        if !known.contains(settings.clientURL) { client.use(known + [settings.clientURL]) }
        isRemoved.withLock { $0 = false }
        let child = try await settings.start(beginning, by: process)
        running.withLock { $0 = (child, joinedID) }
        pace.noteChange()
        defer {
            running.withLock { $0 = nil }
            pace.noteChange()
        }
        let end = try await withTaskCancellationHandler {
            try await child.end()
        } onCancel: {
            child.send(signal: SIGTERM)
            Task.detached {
                try? await Task.sleep(for: Self.stopPatience)
                child.send(signal: SIGKILL)
            }
        }
        guard !Task.isCancelled else { return }
        if end == .exited(127) { throw EtcdProcessError.notInstalled }
        // Of all that ends it, this alone is no failure and no signal.
        isRemoved.withLock { $0 = end == .exited(0) }
        let output = settings.lastWords
        var details: Logger.Metadata = ["how": "\(end)", "words": "\(output)"]
        details["advice"] = EtcdCompatibility.advice(forOutput: output).map { .string($0) }
        log.warning("etcd exited", metadata: details)
    }

    /// Starts a member when the others have added it.
    private func joinIfAsked() async throws {
        do {
            let others = client.endpoints.filter { $0 != settings.clientURL }
            guard
                let members = await Self.currentMembers(by: others, through: client, keys, log),
                let own = members.first(where: { $0.peerURLs.contains(settings.memberURL) })
            else { return }
            guard own.name.isEmpty else {
                // A member that has voted must not come back with nothing: it could vote twice.
                log.warning("this server's etcd data is missing; rejoining as a new member")
                try await client.remove(own.id)
                return
            }
            let named = members.flatMap { member in
                member.peerURLs.map { url in
                    (name: member.id == own.id ? settings.name : member.name, url: url)
                }
            }
            try await runMember(.joining(members: named), joinedID: own.id)
        } catch let error as EtcdError {
            log.debug("cannot list etcd members", metadata: ["error": "\(error)"])
        }
    }

    /// Who the members are now. An old list may have this peer's member without a name, as one that has
    /// never started, when it has voted since.
    ///
    /// - Parameter others: Base URLs of those to ask; the first that knows decides.
    /// - Returns: `nil` when none of them knows.
    static func currentMembers(
        by others: [String], through client: EtcdClient, _ keys: EtcdLogKeys, _ log: Logger
    ) async -> [EtcdMember]? {
        for other in others {
            do {
                return try await members(by: other, through: client, keys)
            } catch {
                log.debug("etcd member is unreachable", metadata: ["error": "\(error)"])
            }
        }
        return nil
    }

    private static func members(
        by other: String, through client: EtcdClient, _ keys: EtcdLogKeys
    ) async throws -> [EtcdMember] {
        // A member that is cut off, or behind, would tell what was before: this waits until it is
        // neither.
        _ = try await client.range(EtcdRange(.one(keys.generation)), at: other)
        return try await client.listMembers(at: other)
    }

    func isGone() async -> Bool {
        await Self.isGone(
            settings.name, settings.memberURL,
            say: client.endpoints.filter { $0 != settings.clientURL },
            through: client, keys, log)
    }

    /// Whether the others say that this member is none. Asked where it has ended by itself.
    ///
    /// - Parameters:
    ///   - name: That of its peer. Its address may have changed since it was added.
    ///   - place: Where it talks to other members.
    ///   - others: Base URLs of those to ask; the first that knows decides.
    static func isGone(
        _ name: String, _ place: String, say others: [String], through client: EtcdClient,
        _ keys: EtcdLogKeys, _ log: Logger
    ) async -> Bool {
        for other in others {
            do {
                let found = try await members(by: other, through: client, keys)
                let own =
                    found.first { $0.name == name } ?? found.first { $0.peerURLs.contains(place) }
                guard let own else { return true }
                guard own.isLearner && own.name.isEmpty else { return false }
                // It has never come up. Under its ID others may know of entries that it has taken, so it
                // begins anew under another one.
                try await client.remove(own.id)
                return true
            } catch {
                log.debug("etcd member is unreachable", metadata: ["error": "\(error)"])
            }
        }
        return false
    }
}
