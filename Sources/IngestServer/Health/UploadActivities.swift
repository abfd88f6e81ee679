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

    /// The uploads that receive the bytes of one: its streams, or else itself.
    static func receivers(of upload: UploadRecord, in state: PinsetState) -> [UploadRecord] {
        let streams = state.streams(of: upload.id)
        return streams.isEmpty ? [upload] : streams
    }

    /// Whether a resumable upload only waits for its client, so that a restart interrupts nothing.
    func isIdle(_ upload: UploadRecord) -> Bool {
        guard upload.lease != nil, reports[upload.options.coordinator] != nil else { return false }
        if upload.isFenced { return true }
        if let activity = activity(of: upload) { return activity.isIdle }
        // It has had no request since its coordinator started.
        let opened = Int64(clamping: upload.openedAt.millisecondsSinceEpoch / 1000)
        return .seconds(now.seconds - opened) >= UploadActivity.silenceLimit
    }

    /// Adds the totals of an open upload's receivers, unless one of their coordinators is unknown.
    func describe(_ receivers: [UploadRecord], in status: inout UploadStatus) {
        guard status.state == .open,
            receivers.allSatisfy({ $0.isFenced || reports[$0.options.coordinator] != nil })
        else { return }
        status.isIdle = receivers.allSatisfy { $0.isFenced || isIdle($0) }
        let activities = receivers.compactMap(activity)
        guard let last = activities.map(\.lastMilliseconds).max() else { return }
        status.lastActive = WallTime(milliseconds: last)
        let byteCount = activities.reduce(0) { $0 + $1.byteCount }
        if status.offset == nil, status.received == nil {
            status.received = UInt64(clamping: byteCount)
        }
        let rate = activities.reduce(0) { $0 + ($1.isIdle ? 0 : $1.bytesPerSecond) }
        guard rate > 0 else { return }
        status.bytesPerSecond = rate
        let done = max(byteCount, Int(clamping: status.offset ?? 0))
        status.secondsLeft = status.length.map { max(0, Int(clamping: $0) - done) / rate }
    }

    private func activity(of upload: UploadRecord) -> TransferActivity? {
        reports[upload.options.coordinator]?[upload.id.description]
    }
}
