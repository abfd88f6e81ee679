import ShardPlanner
import Synchronization

/// Uploads that are under way in this process.
package final class LiveUploads: Sendable {
    private let uploads = Mutex<Set<UploadID>>([])

    func insert(_ upload: UploadID) { uploads.withLock { _ = $0.insert(upload) } }
    func remove(_ upload: UploadID) { uploads.withLock { _ = $0.remove(upload) } }
    var isEmpty: Bool { uploads.withLock { $0.isEmpty } }
    var all: Set<UploadID> { uploads.withLock { $0 } }
    func contains(_ upload: UploadID) -> Bool { uploads.withLock { $0.contains(upload) } }
}
