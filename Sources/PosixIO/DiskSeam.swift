import Glibc

/// Where everything passes that changes a disk, but for SQLite's own files, whose transactions do.
///
/// In a debug build, the environment can make one of these changes fail or the process end at it
/// (`DiskFault`), to see that nothing is lost then, or break a whole disk (`InjectedFaults`).
/// In every build, the pool of a disk learns here whether its system calls return.
@usableFromInline
package enum DiskSeam {
    package enum Change: String, Sendable {
        case create, write, truncate, preallocate, synchronize, link, rename, remove
        /// Of a whole file system.
        case synchronizeAll = "synchronize-all"
        case makeDirectory = "make-directory"
        case removeDirectory = "remove-directory"
        /// A transaction of SQLite.
        case begin, commit
    }

    /// What a system call does.
    enum Access {
        /// Opens, lists or examines.
        case lookUp
        case read
        case close
        case change(Change)

        var change: Change? { if case .change(let change) = self { change } else { nil } }
    }

    /// Makes a system call that changes nothing, and repeats it if a signal interrupts it.
    ///
    /// - Parameter body: Returns -1 and sets `errno` if it fails.
    static func call<Result: FixedWidthInteger & SignedInteger>(
        _ access: Access, _ path: String, _ body: () -> Result
    ) -> Result {
        watch(path) {
            #if DEBUG
                if let code = InjectedFaults.apply(to: access, path) {
                    errno = code
                    return -1
                }
            #endif
            return repeatingInterrupted(body)
        }
    }

    /// Reports a system call to the current thread's disk, and preserves its `errno`.
    private static func watch<Result, Failure>(
        _ path: @autoclosure () -> String, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        guard let thread = WorkerThread.current, let disk = thread.queue.disk else {
            return try body()
        }
        disk.beginCall(on: path(), thread: thread.number)
        defer {
            let code = errno
            disk.endCall(thread: thread.number)
            errno = code
        }
        return try body()
    }

    /// Performs a change.
    ///
    /// - Parameters:
    ///   - path: What is changed; for a rename, the new name.
    ///   - former: The old name of a rename.
    ///   - number: The file, for changes of a file that is open.
    ///   - range: The bytes of the file that get other values, or are cut off.
    ///   - file: With `line`, the call outside of this module that leads here.
    @inline(__always)
    package static func perform<Result>(
        _ change: Change, _ path: @autoclosure () -> String,
        former: @autoclosure () -> String? = nil, number: Int32 = -1, range: Range<Int> = 0..<0,
        file: DebugText, line: DebugNumber, _ body: () throws(IOError) -> Result
    ) throws(IOError) -> Result {
        try watch(path()) { () throws(IOError) -> Result in
            #if DEBUG
                if let code = InjectedFaults.apply(to: .change(change), path()) {
                    throw IOError(change.rawValue, path(), .system(code))
                }
                guard let fault = DiskFault.shared else { return try body() }
                return try fault.perform(
                    DiskFault.Event(
                        change: change, path: path(), former: former(), number: number,
                        range: range, site: "\(file.text):\(line.number)"),
                    body)
            #else
                return try body()
            #endif
        }
    }

    /// Passes one of SQLite's transactions, before and after it is durable.
    package static func transact<Result>(
        _ path: String, file: DebugText = #fileID, line: DebugNumber = #line,
        _ body: () throws -> Result
    ) throws -> Result {
        try perform(.begin, path, file: file, line: line) {}
        let result = try body()
        try perform(.commit, path, file: file, line: line) {}
        return result
    }

    /// A limit that a debug build's environment can lower, so that a small check comes to what is beyond it.
    @inlinable @inline(__always)
    package static func limit(_ usual: Int, _ name: DebugText) -> Int {
        #if DEBUG
            getenv("INGESTD_LIMIT_\(name.text)").flatMap { Int(String(cString: $0)) } ?? usual
        #else
            usual
        #endif
    }

    /// How many bytes of a write are written at once.
    @inline(__always)
    static func granted(_ byteCount: Int, _ path: @autoclosure () -> String) -> Int {
        #if DEBUG
            DiskFault.shared?.granted(byteCount, path()) ?? byteCount
        #else
            byteCount
        #endif
    }
}

/// A literal of a call that leads to a change of the disk, or lowers a limit. Debug builds alone keep it.
@usableFromInline
package struct DebugText: ExpressibleByStringLiteral, Sendable {
    #if DEBUG
        @usableFromInline let text: StaticString
    #endif

    @inlinable @inline(__always)
    package init(stringLiteral text: StaticString) {
        #if DEBUG
            self.text = text
        #endif
    }
}

/// As `DebugText`, a number.
@usableFromInline
package struct DebugNumber: ExpressibleByIntegerLiteral, Sendable {
    #if DEBUG
        @usableFromInline let number: Int
    #endif

    @inlinable @inline(__always)
    package init(integerLiteral number: Int) {
        #if DEBUG
            self.number = number
        #endif
    }
}
