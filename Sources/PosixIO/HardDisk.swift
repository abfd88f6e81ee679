import Glibc

/// A block device that the kernel reports as rotational. Seeks limit its throughput.
package struct HardDisk: Equatable, Sendable {
    /// The longest request that the kernel sends to it.
    let requestByteCount: Int

    /// `nil` for other devices, and for file systems without a single device, such as ZFS.
    package init?(holding path: String) throws(IOError) {
        guard let device = try FileSystem.loadStatus(path)?.device else { return nil }
        // The encoding of makedev(3).
        let major = (device >> 8) & 0xFFF | (device >> 32) & 0xFFFF_F000
        let minor = device & 0xFF | (device >> 12) & 0xFFFF_FF00
        self.init(sysfsDirectory: "/sys/dev/block/\(major):\(minor)")
    }

    init?(sysfsDirectory: String) {
        func attribute(_ name: String) -> Int? {
            // A partition has no queue of its own, and a container may have no sysfs.
            ["queue", "../queue"].lazy
                .compactMap { try? FileSystem.loadKernelText("\(sysfsDirectory)/\($0)/\(name)") }
                .first.flatMap { Int($0.prefix(while: \.isNumber)) }
        }
        guard attribute("rotational") == 1 else { return nil }
        requestByteCount = max(128, attribute("max_sectors_kb") ?? 0) << 10
    }

    /// Starts reading a range of a file into the page cache. A later read reports any error.
    package func prefetch(_ range: Range<Int>, of file: FileDescriptor) {
        // The kernel ignores what exceeds one request.
        for start in stride(from: range.lowerBound, to: range.upperBound, by: requestByteCount) {
            let count = min(requestByteCount, range.upperBound - start)
            _ = DiskSeam.call(.read, file.path) {
                posix_fadvise(file.number, start, count, POSIX_FADV_WILLNEED)
            }
        }
    }
}
