import Multiformats
import ShardPlanner
import Synchronization

/// Uploads that are under way in this process, each with the holder that began it.
package final class LiveUploads: Sendable {
    private let uploads = Mutex<[UploadID: PeerID]>([:])

    func insert(_ upload: UploadID, of holder: PeerID) { uploads.withLock { $0[upload] = holder } }
    func remove(_ upload: UploadID) { uploads.withLock { $0[upload] = nil } }
    func removeAll(of holder: PeerID) { uploads.withLock { $0 = $0.filter { $0.value != holder } } }
    var isEmpty: Bool { uploads.withLock { $0.isEmpty } }
    var all: Set<UploadID> { uploads.withLock { Set($0.keys) } }
    func contains(_ upload: UploadID) -> Bool { uploads.withLock { $0[upload] != nil } }
}
