import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// What the reachable coordinators report about the clients of their uploads.
struct UploadActivities: Sendable {
    private let reports: [PeerID: [String: TransferActivity]]
    private let now = WallTime.now

    init(_ statuses: [(peer: PeerID, disk: DiskStatus)]) {
        reports = statuses.reduce(into: [:]) { $0[$1.peer] = $1.disk.uploads }
    }

    /// Whether a resumable upload only waits for its client, so that a restart interrupts nothing.
    func isIdle(_ upload: UploadRecord) -> Bool {
        guard upload.lease != nil, let report = reports[upload.options.coordinator] else {
            return false
        }
        if let activity = report[upload.id.description] { return activity.isIdle }
        // It has had no request since its coordinator started.
        let opened = Int64(clamping: upload.openedAt.millisecondsSinceEpoch / 1000)
        return .seconds(now.seconds - opened) >= UploadActivity.silenceLimit
    }

    func describe(_ upload: UploadRecord, in status: inout UploadStatus) {
        guard upload.isOpen, let report = reports[upload.options.coordinator] else { return }
        status.isIdle = isIdle(upload)
        guard let activity = report[upload.id.description] else { return }
        status.lastActive = WallTime(milliseconds: activity.lastMilliseconds)
        if status.offset == nil, status.received == nil {
            status.received = UInt64(clamping: activity.byteCount)
        }
        guard !activity.isIdle, activity.bytesPerSecond > 0 else { return }
        status.bytesPerSecond = activity.bytesPerSecond
        status.secondsLeft = status.length.map {
            max(0, Int(clamping: $0) - activity.byteCount) / activity.bytesPerSecond
        }
    }
}
