import ClusterCore
import IngestAPI
import IngestServer
import Logging
import Multiformats
import PeerRuntime
import PosixIO
import Telemetry

/// Saves a backup every so often, and removes the oldest.
struct RegularBackups: BackgroundWorker {
    /// The most time between two looks: the clock may have been set meanwhile.
    private static let pause = Duration.seconds(60)

    let settings: BackupSchedule
    let dataDirectory: String
    let peer: PeerID
    let recovery: PendingRecovery
    let workers: WorkerPool
    let metrics: DaemonMetrics
    let log: Logger
    let monitor = WorkerMonitor(name: "backup")

    /// Works until the task is cancelled.
    func run() async throws {
        metrics.backedUp(at: 0)
        while true {
            do {
                metrics.backedUp(at: try await workers.run { try save(at: .now) })
                monitor.recordSuccess(count: 0)
            } catch let error as CancellationError {
                throw error
            } catch {
                monitor.recordFailure(error)
                log.error(
                    "scheduled backup failed; retrying", metadata: ["error": "\(error)"])
            }
            try await Task.sleep(for: min(Self.pause, settings.interval))
        }
    }

    /// - Returns: When the newest one was made, in seconds since 1970.
    private func save(at time: WallTime) throws -> Int64 {
        // Peers may share the directory.
        let prefix = String("\(peer)".suffix(8)) + "-"
        try FileSystem.makeDirectory(settings.directory, permissions: 0o700)
        let found = try Directory(settings.directory).loadNames()
            .map { String(decoding: $0, as: UTF8.self) }.filter { $0.hasPrefix(prefix) }.sorted()
        // A process that has ended meanwhile has left them.
        for name in found where name.hasSuffix(FileSystem.unfinishedSuffix) {
            try FileSystem.removeTree("\(settings.directory)/\(name)")
        }
        let backups = try found.filter { !$0.hasSuffix(FileSystem.unfinishedSuffix) }.map { name in
            let status = try FileSystem.loadStatus("\(settings.directory)/\(name)")
            return (name: name, seconds: status?.modifiedSeconds ?? 0)
        }
        // Others were made by a clock that was wrong; they are the first to go.
        let past = backups.filter { $0.seconds <= time.seconds }
        if let newest = past.map(\.seconds).max(),
            time.seconds - newest < settings.interval.components.seconds
        {
            return newest
        }
        let name = prefix + WallTime(seconds: time.seconds).description.filter { $0 != ":" }
        try Backup.save(dataDirectory, to: "\(settings.directory)/\(name)")
        // The earlier backups may be needed to repeat the recovery.
        if recovery.isPending { return time.seconds }
        let ahead = backups.filter { $0.seconds > time.seconds }
        for old in (ahead.map(\.name) + past.map(\.name) + [name]).dropLast(settings.keptCount) {
            try FileSystem.removeTree("\(settings.directory)/\(old)")
        }
        return time.seconds
    }
}
