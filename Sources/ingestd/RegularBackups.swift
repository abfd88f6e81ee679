import ClusterCore
import IngestAPI
import IngestServer
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Telemetry

/// Saves a backup periodically and after a change of tokens, which no disk has, and removes the oldest.
struct RegularBackups: BackgroundWorker {
    /// The most time between two looks: the clock may have been set meanwhile.
    private static let pause = Duration.seconds(60)
    private static let fingerprintName = "tokens.digest"

    let settings: BackupSchedule
    let dataDirectory: String
    let peer: PeerID
    let driver: any ReplicatedState
    let tokenFile: String?
    /// The time between looks at the tokens.
    let tokenInterval: Duration
    let recovery: PendingRecovery
    let workers: WorkerPool
    let metrics: DaemonMetrics
    let log: Logger
    let monitor = WorkerMonitor(name: "backup")

    /// Works until the task is cancelled.
    func run() async throws {
        metrics.backedUp(at: 0)
        while true {
            let tokens = try await fingerprint()
            do {
                metrics.backedUp(at: try await workers.run { try save(tokens: tokens, at: .now) })
                monitor.recordSuccess(count: 0)
            } catch let error as CancellationError {
                throw error
            } catch {
                monitor.recordFailure(error)
                log.error(
                    "scheduled backup failed; retrying", metadata: ["error": "\(error)"])
            }
            let deadline = ContinuousClock.now + min(Self.pause, settings.interval)
            repeat {
                // The name of a backup has whole seconds.
                try await Task.sleep(for: max(.seconds(1), min(tokenInterval, settings.interval)))
            } while try await fingerprint() == tokens && .now < deadline
        }
    }

    /// Changes whenever a token is added, rotated or revoked, and with each step of a secret's rotation.
    private func fingerprint() async throws -> [UInt8] {
        let listed = try await driver.read { state in
            state.allTokens.map { "\($0.id) \($0.end?.millisecondsSinceEpoch ?? 0)" }.sorted()
                .joined()
        }
        // Health reports a token file that cannot be read.
        let file = try await workers.run {
            [tokenFile, ClusterConfiguration.secretFile(in: dataDirectory)]
                .flatMap { $0.flatMap { try? FileSystem.loadFile($0) } ?? [] }
        }
        return try (Array(listed.utf8) + file).withUnsafeBytes {
            try BlockHasher(.sha2_256).digest($0)
        }
    }

    /// The times of the files come from the clock of a file server, which may differ from this one.
    private static func time(inName name: Substring) -> WallTime? {
        guard name.count > 15 else { return nil }
        return WallTime("\(name.prefix(13)):\(name.dropFirst(13).prefix(2)):\(name.dropFirst(15))")
    }

    /// - Returns: When the newest one was made, in seconds since 1970.
    private func save(tokens: [UInt8], at time: WallTime) throws -> Int64 {
        // Peers may share the directory.
        let prefix = String("\(peer)".suffix(8)) + "-"
        try FileSystem.makeDirectory(settings.directory, permissions: 0o700)
        let found = try Directory(settings.directory).loadNames()
            .map { String(decoding: $0, as: UTF8.self) }.filter { $0.hasPrefix(prefix) }.sorted()
        // A process that has ended meanwhile has left them.
        for name in found where name.hasSuffix(FileSystem.unfinishedSuffix) {
            try FileSystem.removeTree("\(settings.directory)/\(name)")
        }
        let backups = found.filter { !$0.hasSuffix(FileSystem.unfinishedSuffix) }.map { name in
            (name: name, seconds: Self.time(inName: name.dropFirst(prefix.count))?.seconds ?? 0)
        }
        // Others were made by a clock that was wrong; they are the first to go.
        let past = backups.filter { $0.seconds <= time.seconds }
        let recent = past.filter {
            time.seconds - $0.seconds < settings.interval.components.seconds
        }
        if let newest = recent.max(by: { $0.seconds < $1.seconds }) {
            let path = "\(settings.directory)/\(newest.name)/\(Self.fingerprintName)"
            if try FileSystem.loadStatus(path) != nil, try FileSystem.loadFile(path) == tokens {
                return newest.seconds
            }
        }
        let name = prefix + WallTime(seconds: time.seconds).description.filter { $0 != ":" }
        try FileSystem.removeTree("\(settings.directory)/\(name)")
        try Backup.save(dataDirectory, to: "\(settings.directory)/\(name)")
        try FileSystem.saveFile(
            "\(settings.directory)/\(name)/\(Self.fingerprintName)", tokens, permissions: 0o600)
        // The earlier backups may be needed to repeat the recovery.
        if recovery.isPending { return time.seconds }
        let ahead = backups.filter { $0.seconds > time.seconds }
        // Frequent changes of tokens must not displace the backups of earlier days.
        let surplus = recent.dropFirst().map(\.name).filter { $0 != name }
        let others = (ahead + past).map(\.name).filter { !surplus.contains($0) && $0 != name }
        for old in surplus + (others + [name]).dropLast(settings.keptCount) {
            try FileSystem.removeTree("\(settings.directory)/\(old)")
        }
        return time.seconds
    }
}
