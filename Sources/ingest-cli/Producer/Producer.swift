import CProcess
import FileImport
import Glibc
import PosixIO
import Synchronization

/// The command of `--stdin-from-command`. A process can have only one.
///
/// It stays in this process group, so that it can prompt for a password on the terminal. This process
/// adopts the orphans among its descendants, so that it can still find and stop them.
final class Producer: StreamProducer {
    private struct State {
        var process: pid_t?
        var end: ChildProcess.End?
        var isReleased = false
        /// Children that this process had before, such as the `tee` of `2> >(tee log)`.
        var unrelated: Set<pid_t> = []
    }

    private static let terminationTimeout = Duration.seconds(3)
    /// A process of another user, or one in an uninterruptible wait, outlasts SIGKILL.
    private static let killTimeout = Duration.seconds(1)
    private static let pollMicroseconds: UInt32 = 20_000

    private let words: [RawPath]
    /// Locked, because one thread reads the output while another may terminate the command.
    private let state = Mutex(State())

    /// - Parameter words: The program, which is searched in `PATH`, and its arguments.
    init(_ words: [RawPath]) { self.words = words }

    var name: String { words[0].description }

    func start(closing privateDescriptors: Set<Int32>) throws -> FileDescriptor {
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else { throw IOError.current("start", name) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        defer { close(ends[1]) }
        let output = FileDescriptor(owning: ends[0], path: name)
        try state.withLock { state in
            guard state.process == nil else {
                throw SourceError("cannot run \(name) a second time")
            }
            state.unrelated = Set(try ProcessTree().children(of: getpid()))
            state.process = try spawn(writingTo: ends[1], closing: Array(privateDescriptors))
        }
        return output
    }

    /// Also reaps the adopted processes that have exited.
    func end() throws -> ChildProcess.End? {
        try state.withLock { state in
            var status: Int32 = 0
            while case let child = waitpid(-1, &status, WNOHANG), child != 0 {
                guard child > 0 else {
                    if state.end != nil { break }
                    throw IOError.current("wait for", name)
                }
                state.unrelated.remove(child)
                if child == state.process, state.end == nil {
                    state.end = ChildProcess.End(waitStatus: status)
                }
            }
            return state.end
        }
    }

    func release() { state.withLock { $0.isReleased = true } }

    func terminate() {
        guard state.withLock({ $0.process != nil && !$0.isReleased }) else { return }
        do {
            // A shell does not pass signals on.
            for member in try family() { kill(member, SIGTERM) }
            try awaitFamily(for: Self.terminationTimeout) { _ in }
            try awaitFamily(for: Self.killTimeout) { kill($0, SIGKILL) }
        } catch {
            Console.shared.warn("cannot stop \(name): \(error)")
        }
    }

    /// Calls `action` periodically for each remaining process, until none is left or the time is up.
    private func awaitFamily(for timeout: Duration, action: (pid_t) -> Void) throws {
        let deadline = ContinuousClock.now + timeout
        while ContinuousClock.now < deadline, case let members = try family(), !members.isEmpty {
            members.forEach(action)
            usleep(Self.pollMicroseconds)
        }
    }

    /// The command and its descendants, as far as they still exist.
    private func family() throws -> [pid_t] {
        _ = try end()
        let tree = try ProcessTree()
        let unrelated = state.withLock { $0.unrelated }
        return tree.children(of: getpid()).filter { !unrelated.contains($0) }.flatMap(tree.family)
    }

    private func spawn(writingTo output: Int32, closing descriptors: [Int32]) throws -> pid_t {
        // If the parent has left SIGCHLD ignored, the exit status would be discarded.
        signal(SIGCHLD, SIG_DFL)
        // Some emulators refuse this. Only orphans are then missed, which get SIGPIPE when they write.
        _ = cprocess_adopt_orphans()

        let caller = CallerSettings.original
        let arguments = words.map { strdup($0.cString) }
        let environment = caller.environment.map { strdup(RawPath(bytes: $0).cString) }
        defer { for text in arguments + environment { free(text) } }
        let process = cprocess_spawn(
            arguments + [nil], environment + [nil], output, descriptors, descriptors.count,
            UInt(caller.openFileLimit))
        guard process > 0 else { throw IOError("start", name, .system(-process)) }
        return process
    }
}
