import Foundation
import Testing

@testable import PosixIO

/// The trees follow sysfs-dev, sysfs-block and sysfs-block-dm in the kernel's Documentation/ABI.
struct DiskEncryptionTests {
    private let sysfs = TemporaryDirectory()

    init() throws {
        try add("sda", "8:0")
        try add("sda/sda1", "8:1", ["partition": "1"])
        try add("sdb", "8:16")
        try add("loop0", "7:0", ["loop/backing_file": "/image"])
        try add("dm-0", "253:0", ["dm/uuid": "CRYPT-LUKS2-0123-d1"], on: ["sda/sda1"])
        try add("dm-1", "253:1", ["dm/uuid": "LVM-abc"], on: ["dm-0"])
        try add("dm-2", "253:2", ["dm/uuid": "LVM-def"], on: ["dm-0", "sdb"])
        try add("dm-3", "253:3", ["dm/uuid": "CRYPT-INTEGRITY-x"], on: ["sdb"])
        try add("dm-4", "253:4", ["dm/uuid": ""], on: ["sdb"])
        try add("dm-300", "253:300", ["dm/uuid": "CRYPT-PLAIN-d2"], on: ["loop0"])
        try add("md0", "9:0", on: ["dm-0", "dm-300"])
        try add("md0/md0p1", "259:0", ["partition": "1"])
    }

    private func add(
        _ name: String, _ number: String, _ attributes: [String: String] = [:],
        on slaves: [String] = []
    ) throws {
        func place(_ path: String) throws -> String {
            try FileManager.default.createDirectory(
                atPath: FileSystem.directory(of: sysfs.file(path)),
                withIntermediateDirectories: true)
            return sysfs.file(path)
        }
        func link(_ path: String, to device: String) throws {
            try FileManager.default.createSymbolicLink(
                atPath: place(path), withDestinationPath: sysfs.file("devices/block/" + device))
        }
        for (file, text) in attributes.merging(["dev": number], uniquingKeysWith: { $1 }) {
            try Data((text + "\n").utf8).write(
                to: URL(fileURLWithPath: place("devices/block/\(name)/\(file)")))
        }
        try link("dev/block/" + number, to: name)
        for (index, slave) in slaves.enumerated() {
            try link("devices/block/\(name)/slaves/\(index)", to: slave)
        }
    }

    @Test(arguments: [
        (0x800, DiskEncryption.no), (0x801, .no), (0xfd00, .yes), (0xfd01, .yes), (0xfd02, .no),
        (0xfd03, .no), (0xfd04, .no), (0x10_fd2c, .yes), (0x900, .yes), (0x1_0300, .yes),
        (0x700, .unknown), (0x2a, .unknown),
    ])
    func aDeviceIsEncryptedIfEveryPathToADiskIs(device: Int, expected: DiskEncryption) {
        #expect(DiskEncryption(device: UInt64(device), sysfs: sysfs.path) == expected)
    }
}
