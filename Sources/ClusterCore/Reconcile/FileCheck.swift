import Logging
import PeerRuntime
import ShardStorage
import Synchronization

/// Notices shard files and root records that another program has deleted. It lists directories and
/// reads neither file contents nor the state.
final class FileCheck: BackgroundWorker {
    let monitor = WorkerMonitor(name: "file-check")
    private let storage: LocalStorage
    private let watch: DiskWatch
    /// `nil` for a disk.
    private let recorder: RootRecorder?
    private let interval: Duration
    private let log: Logger
    private let unknownCount = Atomic(0)

    init(
        storage: LocalStorage, watch: DiskWatch, recorder: RootRecorder?, interval: Duration,
        log: Logger
    ) {
        self.storage = storage
        self.watch = watch
        self.recorder = recorder
        self.interval = interval
        self.log = log
    }

    /// The shard files in `unknown/` at the last check.
    var unknownShardCount: Int { unknownCount.load(ordering: .relaxed) }

    func run() async throws {
        while true {
            try await monitor.attempt("cannot list the local files; retrying", log: log) {
                try await check()
            }
            try await Task.sleep(for: interval)
        }
    }

    private func check() async throws {
        try await watch.verify()
        // The scrubber confirms each loss and reports it to the cluster.
        let count = try await storage.workers.run { try self.storage.store.noteMissingFiles() }
        if count > 0 { log.error("shard files are missing", metadata: ["count": "\(count)"]) }
        try await recorder?.noteDeletedFiles()
        let unknown = try await UnknownFiles(storage: storage, log: log).countShards()
        unknownCount.store(unknown, ordering: .relaxed)
    }
}
