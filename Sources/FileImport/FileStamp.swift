import Glibc
import PosixIO

/// The attributes that change whenever a file's content does.
package struct FileStamp: Equatable, Sendable {
    package let bytes: [UInt8]
    /// Whether its ctime has nanoseconds. Without them, two files can have equal stamps by chance.
    let isPrecise: Bool

    /// The stamp to record for a file that is about to be read.
    ///
    /// - Returns: `nil` also if a write through a memory mapping could leave the stamp as it is.
    package init?(beforeReading file: FileDescriptor, _ status: FileStatus) {
        guard file.exposeMappedWrites(status) else { return nil }
        self.init(status)
    }

    /// The stamp to compare with a recorded one.
    ///
    /// - Returns: `nil` if the file changed so recently that another write could leave its
    ///   timestamps as they are.
    package init?(_ status: FileStatus) {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        self.init(status, nowSeconds: Double(now.tv_sec) + Double(now.tv_nsec) / 1e9)
    }

    init?(_ status: FileStatus, nowSeconds: Double) {
        func ageInTicks(_ seconds: Int64, _ nanoseconds: UInt32) -> Double {
            // FAT counts in steps of 2 s. File systems with fractions tick at least every 20 ms.
            let tick = nanoseconds == 0 ? 3.0 : 0.1
            return (nowSeconds - Double(seconds) - Double(nanoseconds) / 1e9) / tick
        }
        // Users can set an mtime in the future, but not a ctime.
        guard ageInTicks(status.changedSeconds, status.changedNanoseconds) > 1,
            ageInTicks(status.modifiedSeconds, status.modifiedNanoseconds).magnitude > 1
        else { return nil }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(48)
        bytes.appendNumber(UInt64(status.byteCount))
        bytes.appendNumber(status.inode)
        bytes.appendNumber(UInt64(status.permissions))
        bytes.appendNumber(UInt64(bitPattern: status.modifiedSeconds))
        bytes.appendNumber(UInt64(status.modifiedNanoseconds))
        bytes.appendNumber(UInt64(bitPattern: status.changedSeconds))
        bytes.appendNumber(UInt64(status.changedNanoseconds))
        self.bytes = bytes
        isPrecise = status.changedNanoseconds != 0
    }
}
