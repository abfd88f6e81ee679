/// Whether a file system is stored above dm-crypt, according to sysfs.
///
/// It sees no other encryption, such as that of a self-encrypting drive or of ZFS.
package enum DiskEncryption: String, Codable, Sendable {
    case yes, no, unknown

    /// Stacks are a few devices deep. The limit only stops a cycle.
    private static let depthLimit = 16
    /// cryptsetup gives these to targets that verify data and do not encrypt it.
    private static let unencryptedTypes = ["CRYPT-VERITY-", "CRYPT-INTEGRITY-", "CRYPT-SUBDEV-"]

    /// - Parameter device: The `st_dev` of a file.
    package init(device: UInt64, sysfs: String = "/sys") {
        // glibc's encoding of `dev_t`: see makedev(3).
        let major = device >> 8 & 0xfff | device >> 32 & 0xffff_f000
        let minor = device & 0xff | device >> 12 & 0xffff_ff00
        // Btrfs, ZFS, overlayfs and network file systems have no block device of their own.
        self = (try? Self.ofBlockDevice(at: "\(sysfs)/dev/block/\(major):\(minor)")) ?? .unknown
    }

    private static func ofBlockDevice(at path: String, depth: Int = 0) throws -> DiskEncryption {
        func has(_ name: String) throws -> Bool {
            try FileSystem.loadStatus("\(path)/\(name)") != nil
        }
        guard depth < depthLimit, try has("dev"), try !has("loop") else { return .unknown }
        if try has("partition") { return try ofBlockDevice(at: path + "/..", depth: depth + 1) }
        if try has("dm/uuid") {
            // An attribute reports the size of a page, whatever it holds.
            var bytes = [UInt8](repeating: 0, count: 256)
            let file = try FileDescriptor(path + "/dm/uuid", for: .read)
            let count = try bytes.withUnsafeMutableBytes { try file.readSome(into: $0, at: 0) }
            let uuid = String(decoding: bytes[..<count], as: UTF8.self)
            if uuid.hasPrefix("CRYPT-"), !unencryptedTypes.contains(where: uuid.hasPrefix) {
                return .yes
            }
        }
        let below = try FileSystem.loadNames(ifPresent: path + "/slaves").map {
            try ofBlockDevice(at: "\(path)/slaves/\($0)", depth: depth + 1)
        }
        return below.isEmpty || below.contains(.no)
            ? .no : below.contains(.unknown) ? .unknown : .yes
    }
}
