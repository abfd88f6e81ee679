import Glibc
import PosixIO

/// Shows other machines that a resumable output is being written, without relying on locks.
///
/// Its file names the machine and the process, and has a counter that the holder advances
/// periodically. Another machine takes over only after it has seen the counter stand still.
final class OutputLease: Sendable {
    struct Timing: Sendable {
        var renewal = Duration.seconds(2)
        var expiry = Duration.seconds(30)
    }

    private let name: [UInt8]
    private let parent: Directory
    private let holder: [UInt8]
    /// Unstructured, because it lasts as long as this object.
    private let renewals: Task<Void, Never>

    /// - Returns: `nil` if the output has a holder.
    init?(_ name: [UInt8], in parent: Directory, timing: Timing) throws {
        let file: FileDescriptor
        do {
            file = try parent.createFile(name)
        } catch {
            guard error.isAlreadyThere else { throw error }
            return nil
        }
        // Where locks work, the next process on this machine need not wait for the expiry.
        _ = flock(file.number, LOCK_EX | LOCK_NB)
        let holder = PartialName.machine + PartialName.randomTag
        do {
            try file.writeAll(holder, at: 0)
            try file.checkClose()
        } catch {
            try parent.removeTree(name)
            throw error
        }
        self.name = name
        self.parent = parent
        self.holder = holder
        renewals = Task {
            var count = 0
            while (try? await Task.sleep(for: timing.renewal)) != nil {
                count += 1
                // If renewals fail and another machine takes over, `isHeld` shows that.
                try? file.writeAll(Array(" \(count)".utf8), at: holder.count)
                try? file.checkClose()
            }
        }
    }

    deinit { renewals.cancel() }

    var isHeld: Bool {
        get throws { try Self.read(name, in: parent)?.starts(with: holder) == true }
    }

    func release() throws {
        // The task keeps the file open and locked. Without the lock, a waiter would remove it too.
        defer { renewals.cancel() }
        guard try isHeld else { return }
        try parent.remove(name, isDirectory: false)
        try parent.file.synchronizeIfSupported()
    }

    /// Whether there is a holder that a lock on this machine would not reveal.
    static func isHeldElsewhere(_ name: [UInt8], in parent: Directory) throws -> Bool {
        try read(name, in: parent).map { !$0.starts(with: PartialName.machine) } ?? false
    }

    /// Removes the file of a holder on this machine that has exited.
    static func removeIfUnlocked(_ name: [UInt8], in parent: Directory) throws -> Bool {
        guard let seen = try read(name, in: parent), seen.starts(with: PartialName.machine) else {
            return false
        }
        var isRemoved = false
        try PartialName.ifUnlocked(name, in: parent) {
            guard try read(name, in: parent) == seen else { return }
            try parent.removeTree(name)
            isRemoved = true
        }
        return isRemoved
    }

    /// Removes the file of a holder that has stopped, which takes up to `timing.expiry` to see.
    ///
    /// - Returns: `false` if the holder is running.
    static func expire(_ name: [UInt8], in parent: Directory, timing: Timing) async throws -> Bool {
        let first = try read(name, in: parent)
        let deadline = ContinuousClock.now + timing.expiry
        repeat {
            try await Task.sleep(for: timing.renewal / 2)
            guard let current = try read(name, in: parent) else { return true }
            guard current == first else { return false }
        } while ContinuousClock.now < deadline
        try parent.removeTree(name)
        return true
    }

    /// Opens the file each time, because only that makes NFS revalidate its cache.
    private static func read(_ name: [UInt8], in parent: Directory) throws -> [UInt8]? {
        do {
            let file = try parent.openFile(name)
            return try file.readAll(count: min(256, file.loadByteCount()), at: 0)
        } catch {
            guard error.isNotFound || error.code == ESTALE else { throw error }
            return nil
        }
    }
}
