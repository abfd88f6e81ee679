import Foundation
import Testing

@testable import PosixIO

struct HardDiskTests {
    @Test(arguments: ["sda", "sda/sda1"], [true, false])
    func aDeviceAndItsPartitionsHaveTheSameQueue(name: String, isRotational: Bool) throws {
        let root = NSTemporaryDirectory() + "sysfs-\(UUID().uuidString)"
        // A leftover in the temporary directory fails no test.
        defer { try? FileSystem.removeTree(root) }
        for folder in ["queue", "sda1"] { try FileSystem.makeDirectory("\(root)/sda/\(folder)") }
        for (file, value) in ["rotational": isRotational ? 1 : 0, "max_sectors_kb": 1280] {
            try FileSystem.saveFile("\(root)/sda/queue/\(file)", Array("\(value)\n".utf8))
        }
        let disk = HardDisk(sysfsDirectory: "\(root)/\(name)")
        #expect(disk?.requestByteCount == (isRotational ? 1280 << 10 : nil))
    }

    @Test func aFileSystemWithoutADeviceIsNoHardDisk() throws {
        #expect(try HardDisk(holding: "/proc") == nil)
    }
}
