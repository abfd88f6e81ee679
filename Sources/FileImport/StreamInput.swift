import Glibc
import PosixIO
import Synchronization

/// Input that can be read only once: standard input, an inherited descriptor, a named pipe or the
/// output of a command.
package final class StreamInput: Sendable {
    private static let areAllCancelled = Atomic(false)
    private static let closedAtStart = Mutex<Set<Int32>>([])

    private let path: RawPath
    private let producer: (any StreamProducer)?
    private let isCancelled = Atomic(false)
    private let hasBytes = Atomic(false)
    private let refusesEmpty: Bool

    /// - Parameter refusesEmpty: Reading fails if the input ends without a byte.
    package init(_ path: RawPath, refusesEmpty: Bool = false) {
        self.path = path
        self.refusesEmpty = refusesEmpty
        producer = nil
    }

    /// Reading starts the command, and fails at the end unless that exits with 0.
    package init(producer: any StreamProducer, refusesEmpty: Bool) {
        path = RawPath(bytes: [])
        self.refusesEmpty = refusesEmpty
        self.producer = producer
    }

    /// Whether no byte has been read.
    package var isEmpty: Bool { !hasBytes.load(ordering: .relaxed) }

    /// Whether an exit status confirms that the input is complete.
    package var hasProducer: Bool { producer != nil }

    /// For messages.
    package var name: String {
        if let producer { return "the output of \(producer.name)" }
        return Self.isStandardInput(path) ? "standard input" : path.description
    }

    /// Records the descriptor numbers that were not inherited. Call it before opening anything:
    /// `/dev/fd/N` must not read one of this process's own, and not all of those have FD_CLOEXEC.
    package static func recordClosedDescriptors() {
        let numbers: Range<Int32> = 0..<1024
        closedAtStart.withLock { $0 = Set(numbers.filter { fcntl($0, F_GETFD) < 0 }) }
    }

    /// Whether an argument of `add` is a stream.
    ///
    /// Paths such as `/dev/stdin` are symlinks, but their contents are what the user means.
    package static func isStream(_ path: RawPath, followingLinks: Bool) -> Bool {
        if descriptor(named: path) != nil { return true }
        var status = stat()
        let flags: Int32 = followingLinks ? 0 : AT_SYMLINK_NOFOLLOW
        // The tree walk reports a path that cannot be examined.
        guard fstatat(AT_FDCWD, path.cString, &status, flags) == 0 else { return false }
        return status.st_mode & S_IFMT == S_IFIFO
    }

    package static func isStandardInput(_ path: RawPath) -> Bool {
        descriptor(named: path) == STDIN_FILENO
    }

    /// Opens the input without waiting for a pipe's writer.
    package func openFile() throws -> FileDescriptor {
        let file: FileDescriptor
        if let producer {
            file = try producer.start(closing: Self.closedAtStart.withLock(\.self))
        } else if let number = Self.descriptor(named: path) {
            // A descriptor with FD_CLOEXEC belongs to this process and was not inherited.
            guard fcntl(number, F_GETFD) == 0, !Self.closedAtStart.withLock({ $0.contains(number) })
            else { throw IOError("read", name, .system(EBADF)) }
            let copy = fcntl(number, F_DUPFD_CLOEXEC, 0)
            guard copy >= 0 else { throw IOError.current("open", name) }
            file = FileDescriptor(owning: copy, path: name)
        } else {
            file = try Directory.current.openFile(path.bytes, followingLinks: true)
        }
        // A larger pipe buffer means fewer reads; failure leaves the default size.
        let setPipeByteCount: Int32 = 1031  // F_SETPIPE_SZ
        _ = fcntl(file.number, setPipeByteCount, 1 << 20)
        return file
    }

    /// Releases a thread that waits for bytes that may never arrive.
    package func cancel() { isCancelled.store(true, ordering: .relaxed) }

    /// Stops the command, if its output was not read to the end.
    package func terminateCommand() { producer?.terminate() }

    package static func cancelAll() { areAllCancelled.store(true, ordering: .relaxed) }

    /// Reads until `buffer` is full or the input ends.
    ///
    /// - Throws: `CancellationError` once the input is cancelled.
    package func fill(_ buffer: UnsafeMutableRawBufferPointer, from file: FileDescriptor) throws
        -> Int
    {
        var done = 0
        while done < buffer.count {
            try waitForBytes(from: file)
            let count = try file.readSome(
                into: UnsafeMutableRawBufferPointer(rebasing: buffer[done...]))
            guard count > 0 else {
                try awaitProducer()
                break
            }
            done += count
            hasBytes.store(true, ordering: .relaxed)
        }
        if refusesEmpty, isEmpty, !buffer.isEmpty {
            throw SourceError(
                "\(name) is empty, so nothing was stored; check the command that writes it")
        }
        return done
    }

    private func awaitProducer() throws {
        guard let producer else { return }
        var end: ChildProcess.End?
        while end == nil {
            end = try producer.end()
            // Ctrl-C reaches both processes, and the command may react first, even with status 0.
            usleep(20_000)
            try checkCancellation()
        }
        producer.release()
        guard let end, end != .exited(0) else { return }
        throw SourceError("\(producer.name) failed (\(end)), so nothing was stored")
    }

    private func checkCancellation() throws {
        if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
        if Self.areAllCancelled.load(ordering: .relaxed) { throw CancellationError() }
    }

    /// Errors are left to the read that follows.
    private func waitForBytes(from file: FileDescriptor) throws {
        var one = pollfd(fd: file.number, events: Int16(POLLIN), revents: 0)
        var readyCount: Int32 = 0
        while readyCount == 0 || readyCount < 0 && errno == EINTR {
            try checkCancellation()
            _ = try producer?.end()
            readyCount = poll(&one, 1, 100)
        }
    }

    private static func descriptor(named path: RawPath) -> Int32? {
        let text = path.encoded
        if path.isStandardStream || text == "/dev/stdin" { return STDIN_FILENO }
        for prefix in ["/dev/fd/", "/proc/self/fd/"] where text.hasPrefix(prefix) {
            return Int32(text.dropFirst(prefix.count))
        }
        return nil
    }
}
