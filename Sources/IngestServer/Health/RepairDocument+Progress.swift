import ClusterCore
import IngestAPI

extension RepairDocument {
    /// `nil` if there is nothing to write.
    init?(_ progress: RepairProgress) {
        guard progress.fileCount > 0 else { return nil }
        self.init(
            files: progress.fileCount, bytes: progress.byteCount,
            bytesPerSecond: progress.bytesPerSecond,
            remainingSeconds: progress.remainingTime.map { Int($0.components.seconds) })
    }
}
