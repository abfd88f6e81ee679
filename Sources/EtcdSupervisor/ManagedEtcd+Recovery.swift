import AsyncSupport
import EtcdClient
import Glibc
import PeerRuntime
import Pinset
import PosixIO
import ReplicatedLog

/// Restarts the cluster from this peer alone after a permanent loss of quorum.
extension ManagedEtcd {
    /// Where a recovered log continues.
    package struct LogStart {
        let applied: LogIndex
        let epoch: LogIndex?

        /// - Parameter epoch: The first index of a new epoch, if the state begins one.
        package init(after applied: LogIndex, epoch: LogIndex?) {
            (self.applied, self.epoch) = (applied, epoch)
        }
    }

    /// Makes this peer's member the only one, after the others are gone for good.
    ///
    /// - Parameters:
    ///   - startsEmpty: Begins an empty etcd rather than going on from what the member has, which is put
    ///     aside. For a peer that had no vote, or only as a learner, as far as its own member knows: etcd
    ///     3.4 then finds no voter left and ends.
    ///   - replay: Reads the previous log. With `startsEmpty`, only if that member still starts.
    ///   - index: Returns the position of the recovered state, after `replay`.
    /// - Throws: `EtcdProcessError` when there is nothing to go on from, or etcd does not start.
    package func recoverAlone(
        startsEmpty: Bool, log: EtcdLog, replay: (() async throws -> Void)?,
        after index: () throws -> LogStart
    ) async throws -> LogHistory {
        try await checkOthersAreSilent()
        // Either way it gets an ID of its own. The others may come back, and have a quorum without this one: they
        // must neither follow it nor be told by it that they are none.
        let history: LogHistory
        if startsEmpty {
            if let replay { try await salvageLog(with: replay) }
            let index = try index()
            try settings.setDataAside()
            var settings = settings
            settings.token += "-\(UInt64.random(in: 0 ... .max))"
            history = try await runAlone(settings, .new) {
                try await log.beginAnew(after: index.applied, at: index.epoch)
            }
        } else {
            // Half of this would leave a member alone with the ID that the others know.
            let restorer = try await EtcdProgram.restorer()
            let former = try settings.movedForRecovery()
            try await runFormer(former) { try await replay?() }
            let index = try index()
            try await settings.beginAnother(from: former, by: restorer)
            history = try await runAlone(settings, .again) {
                try await log.beginAnew(after: index.applied, at: index.epoch)
            }
        }
        remember { file in
            file.endpoints = [settings.clientURL]
            file.hasMember = true
        }
        return history
    }

    /// What is committed and not applied yet comes into the member's file. It is hidden, because some of
    /// the others may run unseen, and it still has the ID that they know.
    private func runFormer(
        _ former: EtcdSettings, startingWithin timeout: Duration? = nil,
        _ body: () async throws -> Void
    ) async throws {
        try EtcdLogSegment.commitAllEntries(in: former.walDirectory)
        try await runAlone(try former.hidden(), .alone, startingWithin: timeout, body)
    }

    /// Reads a member that may be corrupt or have had no vote, and puts it aside.
    private func salvageLog(with replay: () async throws -> Void) async throws {
        let former: EtcdSettings
        do {
            former = try settings.movedForRecovery()
        } catch EtcdProcessError.noData {
            return
        }
        do {
            try await runFormer(former, startingWithin: Self.salvageTimeout, replay)
        } catch  where !(error is StateStoreError) && !Task.isCancelled {
            log.warning(
                "cannot read this server's etcd; using its state and root records",
                metadata: ["cause": "\(Self.cause(of: error))"])
        }
        try former.setDataAside()
    }

    /// Without the advice to use `--from-state`.
    private static func cause(of error: any Error) -> String {
        if case EtcdProcessError.didNotStart(let words, _) = error { words } else { "\(error)" }
    }

    private static let salvageTimeout = Duration.seconds(60)

    /// Between two leaders, members that agree look like those that cannot.
    private static let electionPatience = Duration.seconds(5)

    private func checkOthersAreSilent() async throws {
        let others = client.endpoints.filter { $0 != settings.clientURL }
        let start = ContinuousClock.now
        while !others.isEmpty, .now - start < Self.electionPatience {
            for other in others {
                if let status = try? await client.status(of: other), status.leader != 0 {
                    throw EtcdProcessError.othersAgree(other)
                }
            }
            try await Task.sleep(for: Self.interval / 2)
        }
    }

    /// Does something while the member runs that is the only one.
    @discardableResult
    private func runAlone<Result>(
        _ settings: EtcdSettings, _ beginning: EtcdSettings.Beginning,
        startingWithin timeout: Duration? = nil, _ body: () async throws -> Result
    ) async throws -> Result {
        client.use([settings.clientURL])
        let child = try await settings.start(beginning, by: process)
        defer { withExtendedLifetime(settings) { child.send(signal: SIGKILL) } }
        let deadline = timeout.map { ContinuousClock.now + $0 }
        try await Backoff().wait {
            guard !child.hasEnded, deadline.map({ .now < $0 }) ?? true else {
                let startedEmpty = if case .new = beginning { true } else { false }
                throw EtcdProcessError.didNotStart(settings.lastWords, startedEmpty: startedEmpty)
            }
            do {
                guard try await client.listMembers().count == 1 else { return false }
                return try await client.status(of: settings.clientURL).leader != 0
            } catch is EtcdError {
                return false
            }
        }
        let result = try await body()
        child.send(signal: SIGTERM)
        _ = try await child.end()
        return result
    }
}
