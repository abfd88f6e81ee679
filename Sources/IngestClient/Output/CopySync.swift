import Glibc
import PosixIO
import Synchronization

/// Makes durable what a command verifies or changes in place, outside of any partial output.
final class CopySync: Sendable {
    /// By device. A lock, because entries are visited concurrently.
    private let syncs = Mutex<[UInt64: OutputSync]>([:])

    /// - Parameter directory: On the same file system. It may stay open, which a file must not,
    ///   because NFS would keep it under another name after its replacement.
    func add(_ file: FileDescriptor, in directory: Directory) throws {
        let device = try directory.file.loadStatus().device
        let sync = syncs.withLock { syncs in
            let sync = syncs[device] ?? OutputSync(directory.file)
            syncs[device] = sync
            return sync
        }
        do {
            try sync.add(file)
        } catch {
            // Read-only mounts, and shares that synchronize only what was opened for writing.
            guard [EROFS, EBADF, EACCES].contains(error.code) else { throw error }
        }
    }

    /// No call of `add` may be in progress.
    func flush() throws {
        for sync in syncs.withLock({ Array($0.values) }) { try sync.flush() }
        syncs.withLock { $0 = [:] }
    }
}
