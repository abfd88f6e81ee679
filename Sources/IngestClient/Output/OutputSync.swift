import Glibc
import PosixIO
import Synchronization

/// Makes the file system accept the files and directories of one output, or report why it does not.
///
/// A large output is synchronized with one call where the file system reports errors that way. A
/// small one is synchronized file by file, so that it does not wait for the writes of other programs.
final class OutputSync: Sendable {
    private static let smallOutputCount = 128

    /// Open since before the first write, so that the kernel reports all errors to it.
    private let output: FileDescriptor
    private let count = Atomic(0)
    private let isDeferred = Atomic(false)

    init(_ output: FileDescriptor) { self.output = output }

    /// Checks the writes to a file. They are durable after the next `flush`.
    func complete(_ file: FileDescriptor) throws(IOError) {
        try add(file)
        try file.checkClose()
    }

    /// Makes a file or the entries of a directory durable by the next `flush`.
    func add(_ file: FileDescriptor) throws(IOError) {
        if count.add(1, ordering: .relaxed).newValue == Self.smallOutputCount,
            try output.synchronizeFileSystem()
        {
            isDeferred.store(true, ordering: .sequentiallyConsistent)
        }
        if !isDeferred.load(ordering: .sequentiallyConsistent) { try file.synchronizeIfSupported() }
    }

    func flush() throws(IOError) {
        if isDeferred.load(ordering: .sequentiallyConsistent) {
            _ = try output.synchronizeFileSystem()
        }
    }
}

extension FileDescriptor {
    /// Some file systems cannot synchronize at all, and many not a directory.
    func synchronizeIfSupported() throws(IOError) {
        do {
            try synchronize()
        } catch {
            guard [EINVAL, EOPNOTSUPP, ENOSYS].contains(error.code) else { throw error }
        }
    }
}
