import Pinset

/// A disk or the data directory cannot be used. This says nothing about the files on it.
package struct DiskOffline: Error, CustomStringConvertible {
    /// The path, or the ID of a disk that is not open.
    package let disk: String
    package let failure: DiskFailure

    package init(_ disk: String, _ failure: DiskFailure) {
        self.disk = disk
        self.failure = failure
    }

    package init(_ disk: String, _ kind: DiskFailure.Kind, _ detail: String) {
        self.init(disk, DiskFailure(kind, detail: detail))
    }

    package var description: String { "disk \(disk) is offline: \(failure.detail)" }
}
