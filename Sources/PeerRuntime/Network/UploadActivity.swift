import Pinset
import ShardPlanner
import Synchronization

/// What the coordinator of an upload has seen of its client.
package struct TransferActivity: Codable, Equatable, Sendable {
    /// The position in the upload's body.
    package var byteCount: Int
    /// When the last byte arrived, in Unix time.
    package var lastMilliseconds: UInt64
    package var bytesPerSecond: Int
    package var isIdle: Bool

    private enum CodingKeys: String, CodingKey {
        case byteCount = "bytes"
        case lastMilliseconds = "last"
        case bytesPerSecond = "rate"
        case isIdle = "idle"
    }
}

/// Follows the request bodies of the uploads that this peer coordinates.
package final class UploadActivity: Sendable {
    package enum Event: Sendable {
        /// A request begins at an offset of the upload's body.
        case began(offset: Int)
        case received(byteCount: Int)
        /// The body is complete, and the daemon works on the response.
        case bodyEnded
        case ended(isCut: Bool)
    }

    private struct Upload {
        var byteCount = 0
        var last: ContinuousClock.Instant
        /// The same moment. Converting it for each report would round it differently each time.
        var lastWallTime = LogTime.wallClock()
        /// `nil` while the daemon, not the client, is at work.
        var idleFrom: ContinuousClock.Instant?
        var sample: (time: ContinuousClock.Instant, byteCount: Int)
        var bytesPerSecond = 0.0
    }

    /// A client that has sent nothing for this long is idle.
    package static let silenceLimit = Duration.seconds(60)
    /// A client that is still running reconnects sooner than this.
    private static let reconnectionLimit = Duration.seconds(5)
    private static let sampleDuration = Duration.seconds(2)
    /// Every probe of this peer carries them.
    private static let uploadLimit = 256

    /// Requests write it while probes read.
    private let uploads = Mutex<[UploadID: Upload]>([:])

    package init() {}

    package func note(_ event: Event, of id: UploadID, at now: ContinuousClock.Instant = .now) {
        uploads.withLock { uploads in
            if uploads[id] == nil, uploads.count >= Self.uploadLimit {
                let oldest = uploads.min { $0.value.last < $1.value.last }
                if let oldest { uploads[oldest.key] = nil }
            }
            var upload = uploads[id] ?? Upload(last: now, sample: (now, 0))
            Self.apply(event, to: &upload, at: now)
            uploads[id] = upload
        }
    }

    package func forget(_ id: UploadID) { uploads.withLock { $0[id] = nil } }

    /// By upload ID.
    package func snapshot(at now: ContinuousClock.Instant = .now) -> [String: TransferActivity] {
        uploads.withLock { $0 }.reduce(into: [:]) { found, entry in
            let (id, upload) = entry
            let silence = now - upload.last
            found[id.description] = TransferActivity(
                byteCount: upload.byteCount,
                lastMilliseconds: upload.lastWallTime.millisecondsSinceEpoch,
                bytesPerSecond: silence > Self.sampleDuration * 5 ? 0 : Int(upload.bytesPerSecond),
                isIdle: upload.idleFrom.map { $0 <= now } ?? false)
        }
    }

    private static func apply(
        _ event: Event, to upload: inout Upload, at now: ContinuousClock.Instant
    ) {
        switch event {
        case .began(let offset):
            upload.byteCount = offset
            upload.sample = (now, offset)
            upload.idleFrom = now + silenceLimit
        case .received(let byteCount):
            upload.byteCount += byteCount
            upload.last = now
            upload.lastWallTime = .wallClock()
            upload.idleFrom = now + silenceLimit
            let elapsed = now - upload.sample.time
            guard elapsed >= sampleDuration else { return }
            let rate = Double(upload.byteCount - upload.sample.byteCount) / (elapsed / .seconds(1))
            upload.bytesPerSecond =
                upload.bytesPerSecond == 0 ? rate : 0.7 * upload.bytesPerSecond + 0.3 * rate
            upload.sample = (now, upload.byteCount)
        case .bodyEnded: upload.idleFrom = nil
        case .ended(let isCut): upload.idleFrom = now + (isCut ? reconnectionLimit : silenceLimit)
        }
    }
}
