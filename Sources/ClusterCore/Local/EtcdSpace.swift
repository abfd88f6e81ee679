import PosixIO

/// Disk space that this peer's own etcd takes at a moment of its own choosing: it must not be lent.
package struct EtcdSpace: Sendable {
    /// Two files of its log, which it makes as soon as it begins. etcd gives each 64 MB at once.
    private static let logByteCount = 128_000_000

    /// Of etcd.
    package let directory: String

    package init(directory: String) {
        self.directory = directory
    }

    /// How much of it is still to be taken.
    func missingByteCount() throws(IOError) -> Int {
        let member = directory + "/data/member/"
        // The first one is made under another name.
        let log =
            try allocatedByteCount(in: member + "wal") + allocatedByteCount(in: member + "wal.tmp")
        let ballast = try FileSystem.loadStatus(Ballast.path(in: directory))?.allocatedByteCount
        return max(0, Self.logByteCount - log) + max(0, Ballast.byteCount - (ballast ?? 0))
    }

    private func allocatedByteCount(in path: String) throws(IOError) -> Int {
        let folder: Directory
        do {
            folder = try Directory(path)
        } catch  where error.isNotFound {
            return 0
        }
        var sum = 0
        for name in try folder.loadNames() {
            sum += try folder.loadStatus(name)?.allocatedByteCount ?? 0
        }
        return sum
    }
}
