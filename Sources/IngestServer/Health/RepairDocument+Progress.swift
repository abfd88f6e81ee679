import ClusterCore
import IngestAPI

extension RepairDocument {
    /// `nil` if there is nothing to write.
    init?(_ progress: RepairProgress, canFinish: Bool) {
        guard progress.fileCount > 0 else { return nil }
        self.init(
            files: progress.fileCount, bytes: progress.byteCount,
            bytesPerSecond: canFinish ? progress.bytesPerSecond : nil,
            remainingSeconds: canFinish
                ? progress.remainingTime.map { Int($0.components.seconds) } : nil)
    }
}
