import Glibc
import PosixIO
import Synchronization

/// A command whose standard output is uploaded.
///
/// It stays in this process group, so that it can prompt for a password on the terminal.
final class Producer: Sendable {
    private enum State {
        case idle
        case running(pid_t)
        case ended(ChildProcess.End)
    }

    private static let terminationTimeout = Duration.seconds(3)

    private let words: [RawPath]
    /// Locked, because one thread reads the output while another may terminate the command.
    private let state = Mutex(State.idle)

    /// - Parameter words: The program, which is searched in `PATH`, and its arguments.
    init(_ words: [RawPath]) { self.words = words }

    var name: String { words[0].description }

    /// Starts the command, and returns its output.
    ///
    /// - Parameter privateDescriptors: Numbers that the command must not inherit.
    func start(closing privateDescriptors: Set<Int32>) throws -> FileDescriptor {
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else { throw IOError.current("start", name) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        defer { close(ends[1]) }
        let output = FileDescriptor(owning: ends[0], path: name)
        try state.withLock { state in
            guard case .idle = state else { throw SourceError("cannot run \(name) a second time") }
            state = .running(try spawn(writingTo: ends[1], closing: privateDescriptors))
        }
        return output
    }

    /// How the command has ended; `nil` while it runs.
    func end() throws -> ChildProcess.End? {
        try state.withLock { state in
            if case .running(let process) = state {
                var status: Int32 = 0
                let found = waitpid(process, &status, WNOHANG)
                guard found >= 0 else { throw IOError.current("wait for", name) }
                if found == process { state = .ended(ChildProcess.End(waitStatus: status)) }
            }
            return if case .ended(let end) = state { end } else { nil }
        }
    }

    /// Stops the command and its descendants, if it still runs.
    func terminate() {
        guard send(SIGTERM) else { return }
        let deadline = ContinuousClock.now + Self.terminationTimeout
        // If the command cannot be awaited, the deadline ends the loop.
        while (try? end()) == nil, ContinuousClock.now < deadline { usleep(10_000) }
        send(SIGKILL)
    }

    /// - Returns: Whether the command was running.
    @discardableResult
    private func send(_ signal: Int32) -> Bool {
        state.withLock { state in
            guard case .running(let process) = state else { return false }
            for member in Self.family(of: process) { kill(member, signal) }
            return true
        }
    }

    /// A shell does not pass signals on. A descendant that is missed here gets SIGPIPE when it writes.
    private static func family(of process: pid_t) -> [pid_t] {
        guard let file = fopen("/proc/\(process)/task/\(process)/children", "re") else {
            return [process]
        }
        defer { fclose(file) }
        var text = [UInt8](repeating: 0, count: 64 << 10)
        let byteCount = Int(fread(&text, 1, text.count, file))
        let children = String(decoding: text[..<byteCount], as: UTF8.self).split(separator: " ")
        return [process] + children.compactMap { pid_t($0) }.flatMap(family)
    }

    private func spawn(writingTo output: Int32, closing descriptors: Set<Int32>) throws -> pid_t {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO)
        for number in descriptors { posix_spawn_file_actions_addclose(&actions, number) }

        // This process ignores SIGPIPE, and its worker threads block signals.
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigaddset(&signals, SIGPIPE)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        // If the parent has left SIGCHLD ignored, the exit status would be discarded.
        signal(SIGCHLD, SIG_DFL)

        let arguments = words.map { strdup($0.cString) }
        defer { for argument in arguments { free(argument) } }
        var process: pid_t = 0
        let code = posix_spawnp(
            &process, words[0].cString, &actions, &attributes, arguments + [nil], environ)
        guard code == 0 else { throw IOError("start", name, .system(code)) }
        return process
    }
}
