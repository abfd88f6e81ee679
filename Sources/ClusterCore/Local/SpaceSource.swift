import Foundation
import PosixIO

/// Where a directory gets its free space from: a pool, or a project quota within it.
package struct SpaceSource: Equatable, Sendable {
    let pool: StoragePool
    /// The project whose quota limits the directory. Its file system then reports only that quota.
    let quotaProject: UInt32?

    /// How many of these holders, which include this one, divide the space that this one measures.
    package func holderCount(among holders: some Sequence<SpaceSource>) -> Int {
        holders.count {
            $0.pool == pool && (quotaProject == nil || $0.quotaProject == quotaProject)
        }
    }
}

extension SpaceSource {
    /// `nil` if the directory does not exist.
    package init?(of path: String) throws {
        guard let pool = try StoragePool(holding: path) else { return nil }
        var project = try FileSystem.loadProjectID(ofDirectory: path)
        if project != nil, try !Self.isSmallerThanItsFileSystem(path) { project = nil }
        self.init(pool: pool, quotaProject: project)
    }

    /// A project may have no limit, and then measures the whole file system.
    private static func isSmallerThanItsFileSystem(_ path: String) throws -> Bool {
        let device = try FileSystem.loadStatus(path)?.device
        let byteCount = try FileSystem.loadSpace(path).totalByteCount
        var parent = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        while parent != "/" {
            parent = FileSystem.directory(of: parent)
            guard try FileSystem.loadStatus(parent)?.device == device else { break }
            if try FileSystem.loadSpace(parent).totalByteCount > byteCount { return true }
        }
        return false
    }
}
