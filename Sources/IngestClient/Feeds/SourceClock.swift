import FileImport
import Glibc
import PosixIO

/// Measures the age of a file by the clock that has set its times.
///
/// A share has the clock of its server, which shows in the time of a file that is created there.
struct SourceClock {
    private enum Reading {
        case local
        case share(time: Duration, readAt: ContinuousClock.Instant)
        case unknown
    }

    /// A file whose time is further ahead has not got it from this clock.
    private static let futureLimit = Duration.seconds(60)

    private let removesSource: Bool
    private var devices: [UInt64: Reading] = [:]
    /// The directories in which no file could be created.
    private var failures: [String: Reading] = [:]

    /// - Parameter removesSource: Otherwise this machine's clock stands in for one that cannot be
    ///   read, because the next run replaces a file that was stored too early.
    init(removesSource: Bool) { self.removesSource = removesSource }

    /// The time since the inode's last change, which also covers a copy that has been given its
    /// original's mtime.
    ///
    /// - Returns: `nil` if the file system's clock cannot tell.
    mutating func age(of status: FileStatus, in directory: Directory) -> Duration? {
        let now: Duration
        switch reading(of: status.device, in: directory) {
        case .local:
            let time = FileClock.now
            now = .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
        case .share(let time, let readAt): now = time + readAt.duration(to: .now)
        case .unknown: return nil
        }
        // A time without a fraction may have been rounded down.
        let rounding: Duration = status.changedNanoseconds == 0 ? .seconds(1) : .zero
        let age = now - status.changeTime - rounding
        return removesSource && age + Self.futureLimit < .zero ? nil : age
    }

    private mutating func reading(of device: UInt64, in directory: Directory) -> Reading {
        if let known = devices[device] ?? failures[directory.file.path] { return known }
        do {
            let reading = try directory.isOnLocalFileSystem ? .local : Self.probe(directory)
            devices[device] = reading
            return reading
        } catch {
            // The error does not show whether files can be deleted: SSHFS reports a full disk as EPERM.
            let reading: Reading = removesSource ? .unknown : .local
            failures[directory.file.path] = reading
            return reading
        }
    }

    private static func probe(_ directory: Directory) throws(IOError) -> Reading {
        let name = WorkName.makeProbe()
        // The next run that removes its source deletes a probe that is left.
        defer { try? directory.remove(name, isDirectory: false) }
        let file = try directory.createFile(name)
        let status = try file.loadStatus()
        // rclone would store an empty file only after its deletion. A full disk needs no content.
        try? file.writeAll([0], at: 0)
        return .share(time: status.changeTime, readAt: .now)
    }
}

extension FileStatus {
    /// Since 1970.
    fileprivate var changeTime: Duration {
        .seconds(changedSeconds) + .nanoseconds(changedNanoseconds)
    }
}
