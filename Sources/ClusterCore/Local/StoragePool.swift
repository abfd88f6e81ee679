import Foundation
import PosixIO

/// Directories with an equal value fail together, and report the same free space.
package enum StoragePool: Hashable, Sendable {
    case device(UInt64)
    /// A ZFS pool or a Btrfs volume, whose datasets and subvolumes each have a device number.
    case named(String)

    /// `nil` if the directory does not exist.
    package init?(holding path: String) throws {
        guard let device = try FileSystem.loadStatus(path)?.device else { return nil }
        // Without /proc, only the device numbers are compared.
        let mounts = try? FileHandle(forReadingAtPath: "/proc/self/mounts")?.readToEnd()
        self.init(
            path: URL(fileURLWithPath: path).resolvingSymlinksInPath().path, device: device,
            mounts: String(decoding: mounts ?? Data(), as: UTF8.self))
    }

    /// - Parameter mounts: Lines as in fstab(5). A later mount hides earlier ones.
    init(path: String, device: UInt64, mounts: String) {
        let names = path.replacing(" ", with: "\\040").split(separator: "/")
        let covering = mounts.split(separator: "\n").map { $0.split(separator: " ") }
            .filter { $0.count >= 3 && names.starts(with: $0[1].split(separator: "/")) }
        guard let mount = covering.reversed().max(by: { $0[1].count < $1[1].count }) else {
            self = .device(device)
            return
        }
        switch mount[2] {
        case "zfs": self = .named(String(mount[0].prefix { $0 != "/" }))
        case "btrfs": self = .named(String(mount[0]))
        default: self = .device(device)
        }
    }
}
