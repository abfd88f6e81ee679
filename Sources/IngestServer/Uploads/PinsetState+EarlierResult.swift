import IngestAPI
import Pinset
import ShardPlanner
import UploadService

extension PinsetState {
    /// Precedes every response that reports an earlier commit as a success.
    func checkEarlierResult(of id: UploadID) throws {
        let content = upload(id).flatMap { UploadStatus.Content(of: $0, in: self) }
        guard let (code, message) = content?.failure(ofUpload: "\(id)") else { return }
        throw Problem(code, message)
    }
}
