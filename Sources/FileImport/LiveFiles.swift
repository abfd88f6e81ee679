import Glibc
import PosixIO
import Spill

/// How to read a tree that is being written: files that have changed are read from a private copy.
package struct LiveFiles: Sendable {
    /// A file's content at a moment when it was not being written.
    struct Copy {
        let content: any ScratchFile
        let status: FileStatus
        let stamp: FileStamp?
    }

    /// The pauses between the attempts to copy a file.
    var pauses: [Duration] = [.milliseconds(100), .milliseconds(300), .seconds(1)]
    private let start: timespec
    /// Files that are known to change. Their times may come from another clock.
    private var changedPaths: Set<String> = []
    /// Whether an entry that keeps changing or cannot be read is left out instead of failing the import.
    let keepsGoing: Bool

    /// Files that change from now on count as live.
    package init(keepsGoing: Bool) {
        start = FileClock.now
        self.keepsGoing = keepsGoing
    }

    /// - Returns: Whether this is the first change of that file.
    @discardableResult
    package mutating func noteChange(_ change: FileChanged) -> Bool {
        changedPaths.insert(change.path).inserted
    }

    func isLive(_ file: FileDescriptor, _ status: FileStatus) -> Bool {
        changedPaths.contains(file.path) || status.hasChanged(since: start)
    }

    /// - Returns: `nil` if the file changed during every attempt.
    /// - Throws: `FileChanged` if it was removed.
    func copy(_ file: FileDescriptor, of entry: WalkedEntry) async throws -> Copy? {
        if let bytes = entry.bytes {
            let content = try ImportWorkshop.makeScratch().makeFile()
            _ = try bytes.withUnsafeBytes(content.append)
            return Copy(content: content, status: entry.status, stamp: entry.stamp)
        }
        for (attempt, pause) in ([.zero] + pauses).enumerated() {
            if pause > .zero { try await Task.sleep(for: pause) }
            do {
                let reopened = try attempt > 0 ? entry.reopen?() : nil
                return try attemptCopy(reopened?.file ?? file, reopened?.status ?? entry.status)
            } catch is FileChanged {
                continue
            } catch let error as IOError where error.isGone && error.path == file.path {
                throw FileChanged(path: file.path)
            }
        }
        return nil
    }

    private func attemptCopy(_ file: FileDescriptor, _ status: FileStatus) throws -> Copy {
        let copy = Copy(
            content: try ImportWorkshop.makeScratch().makeFile(), status: status,
            stamp: FileStamp(beforeReading: file, status))
        var buffer = [UInt8](repeating: 0, count: min(copy.status.byteCount, 1 << 20))
        for offset in stride(from: 0, to: copy.status.byteCount, by: 1 << 20) {
            try Task.checkCancellation()
            try buffer.withUnsafeMutableBytes { bytes in
                let count = try file.unlessGone { try file.fill(bytes, at: offset) }
                try copy.status.checkUnchanged(file)
                guard count == min(bytes.count, copy.status.byteCount - offset) else {
                    throw FileChanged(path: file.path)
                }
                _ = try copy.content.append(UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            }
        }
        return copy
    }
}

/// A file changed during every attempt to read it.
package struct FileKeepsChanging: Error, CustomStringConvertible {
    package let path: String

    package var description: String {
        "\(path) changed during every attempt to read it; add a snapshot, retry when it is no longer "
            + "being modified, or use --keep-going to store the other files"
    }
}

/// The time to compare with the times of files.
package enum FileClock {
    package static var now: timespec { read(CLOCK_REALTIME) }

    /// No later change of a local file gets an earlier time. `now` is ahead by up to one tick.
    static var lastTick: timespec { read(CLOCK_REALTIME_COARSE) }

    /// A time that separates the earlier changes of local files from the later ones. It blocks for
    /// a few milliseconds.
    static func waitForTick() -> timespec {
        let start = now
        // The limit is for a clock that is set back meanwhile.
        for _ in 0..<100 {
            let tick = lastTick
            if (tick.tv_sec, tick.tv_nsec) > (start.tv_sec, start.tv_nsec) { return tick }
            usleep(1000)
        }
        return lastTick
    }

    private static func read(_ clock: clockid_t) -> timespec {
        var time = timespec()
        clock_gettime(clock, &time)
        return time
    }
}

extension FileStatus {
    package func hasChanged(since time: timespec) -> Bool {
        (changedSeconds, Int(changedNanoseconds)) >= (Int64(time.tv_sec), time.tv_nsec)
    }
}
