import Foundation
import PeerRuntime
import Pinset
import PosixIO
import Testing

@testable import ClusterCore

struct DataDirectoryWatchTests {
    @Test func anInaccessibleShardFolderTakesThePeerOffline() throws {
        let path = NSTemporaryDirectory() + "watch-" + UUID().uuidString
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        // A leftover directory does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: path) }
        let id = StorageID.random()
        try id.save(to: path)
        let watch = DiskWatch(
            dataDirectory: path, storageID: id,
            workers: try WorkerPool(name: "test", threadCount: 1))
        try watch.check()
        // Permissions do not stop root, but a link to itself does.
        try FileManager.default.createSymbolicLink(
            atPath: path + "/shards", withDestinationPath: "shards")
        #expect(throws: DiskOffline.self) { try watch.check() }
    }
}
