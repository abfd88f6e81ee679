import Logging
import PosixIO

/// A file that only takes space, and gives it to etcd when the disk is full: a member that cannot write
/// ends, and with it may end the agreement that removing something would need.
package struct Ballast: Sendable {
    package static let byteCount = 64 << 20
    /// With less than this free it is given away; with more than that it is taken again.
    private static let scarceByteCount = 32 << 20
    private static let ampleByteCount = 512 << 20
    private static let interval = Duration.seconds(5)

    package let path: String
    package let log: Logger

    package init(path: String, log: Logger) {
        self.path = path
        self.log = log
    }

    /// - Parameter directory: Of etcd.
    package static func path(in directory: String) -> String { directory + "/ballast" }

    /// Looks after it until the task is cancelled.
    package func keep() async throws {
        while true {
            do {
                let free = try FileSystem.loadSpace(FileSystem.directory(of: path)).freeByteCount
                let isThere = try FileSystem.loadStatus(path) != nil
                if isThere, free < Self.scarceByteCount {
                    try FileSystem.removeFile(path)
                    log.error(
                        """
                        the disk is full; released the space reserved for etcd. Free some space
                        """,
                        metadata: ["free": "\(free)"])
                } else if !isThere, free > Self.ampleByteCount {
                    try FileDescriptor(path, for: .create, permissions: 0o600)
                        .preallocate(0..<Self.byteCount)
                }
            } catch {
                log.warning("cannot reserve disk space for etcd", metadata: ["error": "\(error)"])
            }
            try await Task.sleep(for: Self.interval)
        }
    }
}
