import Multiformats
import Pinset

/// How far the repair of the whole cluster is, as one peer sees it.
package struct RepairProgress: Equatable, Sendable {
    private struct Sample: Equatable, Sendable {
        let time: Duration
        /// Bytes by which the backlog has shrunk up to then.
        let repairedByteCount: Int
    }

    /// The rate is the average of this period.
    private static let period = Duration.seconds(300)
    /// Repair has stopped if it has completed no file for this long.
    private static let stallTime = Duration.seconds(60)

    private var missing = MissingFiles()
    private var samples: [Sample] = []

    package init() {}

    /// Replicas and fragments to restore, or to move off a draining holder.
    package var fileCount: Int { missing.fileCount }
    package var byteCount: Int { missing.byteCount }
    /// The files that are left of each lost, draining or corrupt holder.
    package var fileCounts: [PeerID: Int] { missing.fileCounts }

    /// `nil` if nothing has been repaired recently.
    package var bytesPerSecond: Int? {
        guard let first = samples.first, let last = samples.last, last.time > first.time,
            last.repairedByteCount > first.repairedByteCount,
            let moved = samples.first(where: { $0.repairedByteCount == last.repairedByteCount }),
            last.time - moved.time <= Self.stallTime
        else { return nil }
        let seconds = (last.time - first.time) / .seconds(1)
        return max(1, Int(Double(last.repairedByteCount - first.repairedByteCount) / seconds))
    }

    package var remainingTime: Duration? { bytesPerSecond.map { .seconds(byteCount / $0) } }

    mutating func record(_ current: MissingFiles, at now: Duration) {
        // New losses do not cancel out earlier progress.
        let repaired =
            (samples.last?.repairedByteCount ?? 0) &+ max(0, byteCount &- current.byteCount)
        missing = current
        samples.removeAll { now - $0.time > Self.period || current.fileCount == 0 }
        if current.fileCount > 0 { samples.append(Sample(time: now, repairedByteCount: repaired)) }
    }
}
