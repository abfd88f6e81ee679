import ShardPlanner
import Synchronization

/// Bounds how many uploads are under way, and with them the memory for buffers.
package final class UploadSlots: Sendable {
    package let limit: Int
    private let taken = Mutex(Taken())

    private struct Taken {
        var count = 0
        /// Bytes that have come of uploads that are one request.
        var received: [UploadID: Int] = [:]
    }

    package init(limit: Int) {
        self.limit = limit
    }

    package var takenCount: Int { taken.withLock { $0.count } }

    /// Bytes that have come of an upload which is one request; `nil` where none is under way here.
    package func receivedByteCount(of upload: UploadID) -> Int? {
        taken.withLock { $0.received[upload] }
    }

    /// - Parameter upload: One that is a single request.
    /// - Throws: `tooManyInProgress` when all are taken.
    package func take(for upload: UploadID? = nil) throws -> UploadSlot {
        let isGranted = taken.withLock { taken in
            guard taken.count < limit else { return false }
            taken.count += 1
            if let upload { taken.received[upload] = 0 }
            return true
        }
        guard isGranted else {
            throw UploadServiceError.tooManyInProgress(limit: limit)
        }
        return UploadSlot(slots: self, upload: upload)
    }

    fileprivate func receive(_ byteCount: Int, of upload: UploadID) {
        taken.withLock { $0.received[upload, default: 0] += byteCount }
    }

    fileprivate func giveBack(_ upload: UploadID?) {
        taken.withLock { taken in
            taken.count -= 1
            if let upload { taken.received[upload] = nil }
        }
    }
}

/// One of the uploads that may be under way; given back when nothing refers to it any more.
package final class UploadSlot: Sendable {
    private let slots: UploadSlots
    private let upload: UploadID?

    fileprivate init(slots: UploadSlots, upload: UploadID?) {
        self.slots = slots
        self.upload = upload
    }

    /// More has come of an upload that is one request.
    package func receive(_ byteCount: Int) {
        if let upload { slots.receive(byteCount, of: upload) }
    }

    deinit {
        slots.giveBack(upload)
    }
}
