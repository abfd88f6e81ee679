import PeerRuntime
import Pinset
import PosixIO

extension DiskWatch {
    /// Watches a data directory through its `storage.id`. A daemon cannot continue without that
    /// directory, so the error of `check` ends it.
    init(dataDirectory path: String, storageID: StorageID, workers: WorkerPool) {
        let check: @Sendable () throws -> Void = {
            do throws(IdentityError) {
                if try StorageID.load(from: path) == storageID { return }
            } catch {
                // Errors such as a lack of descriptors say nothing about the directory.
                if case .io = error { return }
            }
            throw DiskOffline(
                path, .missing,
                "the data directory no longer has this peer's \(StorageID.fileName), so the daemon "
                    + "is exiting; mount or restore the directory, and start the daemon again")
        }
        self.init(workers: workers, check: check)
    }

    /// Runs until the task is cancelled or the check fails.
    func verify(every interval: Duration) async throws {
        while true {
            try await Task.sleep(for: interval)
            try await verify()
        }
    }
}
