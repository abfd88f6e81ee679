import Glibc
import PeerRuntime
import Pinset
import PosixIO

extension DiskWatch {
    /// One error can be transient.
    private static let shardFolderAttemptCount = 3

    /// Watches a data directory through its `storage.id`. A daemon cannot continue without that
    /// directory, so the error of `check` ends it.
    init(dataDirectory path: String, storageID: StorageID, workers: WorkerPool) {
        let check: @Sendable () throws -> Void = {
            var isPresent = false
            do throws(IdentityError) {
                isPresent = try StorageID.load(from: path) == storageID
            } catch {
                // One unreadable file does not condemn the directory, so its shard folder decides.
                if case .io = error { isPresent = true }
            }
            if isPresent { return try Self.checkShardFolder(in: path) }
            throw DiskOffline(
                path, .missing,
                "the data directory no longer has this server's \(StorageID.fileName), so the daemon "
                    + "is exiting; mount or restore the directory, and start the daemon again")
        }
        self.init(workers: workers, check: check)
    }

    /// The cluster would count on files that cannot be read, and send repairs to a folder that
    /// cannot take them. The files of a folder that was deleted are reported one by one instead.
    private static func checkShardFolder(in path: String) throws(DiskOffline) {
        for attempt in 1...shardFolderAttemptCount {
            do throws(IOError) {
                _ = try Directory(path + "/shards").openNames().next()
                return
            } catch {
                if error.code == ENOENT || error.isOfProcess { return }
                guard attempt == shardFolderAttemptCount else { continue }
                throw DiskOffline(
                    path, .errors,
                    "\(error); the daemon is exiting, so that other servers repair its shards")
            }
        }
    }

    /// Runs until the task is cancelled or the check fails.
    func verify(every interval: Duration) async throws {
        while true {
            try await Task.sleep(for: interval)
            try await verify()
        }
    }
}
