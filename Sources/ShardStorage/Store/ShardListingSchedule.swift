import PosixIO

/// Decides when a disk's shard directory is listed to find deleted files.
///
/// A directory that is not cached costs a hard disk about one seek for every 40 names. So an
/// unchanged directory is not listed, and a large one rarely: every 63 minutes with 200,000 files.
struct ShardListingSchedule {
    private static let unpacedFileCount = 10_000
    private static let pausePerFile = Duration.milliseconds(20)

    private var last: (status: FileStatus, time: ContinuousClock.Instant)?
    /// Timestamps are coarse, so a change just after a listing may leave the status as it was.
    /// A second listing of the same status finds that change.
    private var isConfirmed = false

    func isDue(_ status: FileStatus, fileCount: Int, at now: ContinuousClock.Instant) -> Bool {
        guard let last else { return true }
        if isConfirmed, status == last.status { return false }
        return now - last.time >= Self.pausePerFile * (fileCount - Self.unpacedFileCount)
    }

    /// - Parameter status: The directory's status before the listing.
    mutating func record(_ status: FileStatus, at now: ContinuousClock.Instant) {
        isConfirmed = last.map { $0.status == status && now - $0.time >= .seconds(1) } ?? false
        if last?.status != status { last = (status, now) }
    }
}
