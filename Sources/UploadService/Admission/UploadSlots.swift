import AsyncSupport
import PeerRuntime
import ShardPlanner
import Synchronization

/// Bounds how many uploads are under way, and with them the memory for buffers.
package final class UploadSlots: Sendable {
    package let limit: Int
    package let activity: UploadActivity
    private let taken = Mutex(Taken())

    private struct Taken {
        var count = 0
        var countsByOwner: [String: Int] = [:]
        /// Bytes that have come of uploads that are one request.
        var received: [UploadID: Int] = [:]
    }

    package init(limit: Int, activity: UploadActivity = UploadActivity()) {
        self.limit = limit
        self.activity = activity
    }

    package var takenCount: Int { taken.withLock { $0.count } }

    /// Bytes that have come of an upload which is one request; `nil` where none is under way here.
    package func receivedByteCount(of upload: UploadID) -> Int? {
        taken.withLock { $0.received[upload] }
    }

    /// - Parameters:
    ///   - upload: One that is a single request.
    ///   - owner: From `Owners.shareHolder`.
    /// - Throws: When all slots are taken, or the owner has its share of them.
    package func take(for upload: UploadID? = nil, owner: String?) throws -> UploadSlot {
        try taken.withLock { taken in
            guard taken.count < limit else {
                throw UploadServiceError.tooManyInProgress(limit: limit)
            }
            if let owner {
                let held = taken.countsByOwner[owner] ?? 0
                guard Share.allowsAnother(heldCount: held, freeCount: limit - taken.count) else {
                    throw UploadServiceError.slotShareExceeded(count: held)
                }
                taken.countsByOwner[owner] = held + 1
            }
            taken.count += 1
            if let upload { taken.received[upload] = 0 }
        }
        return UploadSlot(slots: self, upload: upload, owner: owner)
    }

    /// Waits for a slot for as long as `mayWait` allows it.
    package func take(
        for upload: UploadID? = nil, owner: String?, waitingWhile mayWait: () -> Bool
    ) async throws -> UploadSlot {
        try await Backoff(first: .milliseconds(5), limit: .milliseconds(100)).retry {
            try take(for: upload, owner: owner)
        } while: { _ in
            mayWait()
        }
    }

    fileprivate func receive(_ byteCount: Int, of upload: UploadID) {
        taken.withLock { $0.received[upload, default: 0] += byteCount }
        activity.note(.received(byteCount: byteCount), of: upload)
    }

    fileprivate func giveBack(_ upload: UploadID?, owner: String?) {
        taken.withLock { taken in
            taken.count -= 1
            if let owner, let held = taken.countsByOwner[owner] {
                taken.countsByOwner[owner] = held > 1 ? held - 1 : nil
            }
            if let upload { taken.received[upload] = nil }
        }
        if let upload { activity.forget(upload) }
    }
}

/// One of the uploads that may be under way; given back when nothing refers to it any more.
package final class UploadSlot: Sendable {
    private let slots: UploadSlots
    private let upload: UploadID?
    private let owner: String?

    fileprivate init(slots: UploadSlots, upload: UploadID?, owner: String?) {
        self.slots = slots
        self.upload = upload
        self.owner = owner
    }

    /// More has come of an upload that is one request.
    package func receive(_ byteCount: Int) {
        if let upload { slots.receive(byteCount, of: upload) }
    }

    deinit {
        slots.giveBack(upload, owner: owner)
    }
}
