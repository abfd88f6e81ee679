import AsyncSupport
import Logging
import PeerRuntime
import PosixIO
import ShardStorage

/// Clears the journal of a holder shortly after each use, and when the holder stops.
struct JournalCheckpoints: Sendable {
    private static let retryDelay = Duration.seconds(1)
    /// A hung disk must not prevent a shutdown.
    private static let closingTimeout = Duration.seconds(10)

    let storage: LocalStorage
    let watch: DiskWatch
    let log: Logger

    private var journal: DiskJournal { storage.store.journal }

    /// Runs until the task is cancelled or the disk is offline.
    func run() async throws {
        while true {
            try await journal.waitUntilCheckpointIsDue()
            do {
                try await storage.workers.run { try journal.checkpoint() }
            } catch let error as IOError {
                watch.requestProbe()
                log.error("cannot clear the journal; retrying", metadata: ["error": "\(error)"])
                try await Task.sleep(for: Self.retryDelay)
            }
        }
    }

    /// Leaves only ordinary files. If that fails, the next start replays the journal.
    func finish() async {
        journal.disable()
        if journal.isEmpty { return }
        // Unstructured, because the caller is usually cancelled.
        let closing = Task {
            try await withTimeout(Self.closingTimeout) {
                try await storage.workers.runUnlessCancelled { try journal.checkpoint() }
            }
        }
        var cause = "the disk did not respond in time"
        do {
            if try await closing.value != nil { return }
        } catch {
            cause = "\(error)"
        }
        log.warning(
            "cannot clear the journal; the next start replays it", metadata: ["cause": "\(cause)"])
    }
}
