import Pinset
import ShardPlanner

/// Why a peer rejects a transfer.
package enum ShardIntakeError: Error, Equatable, CustomStringConvertible {
    case notPromised(UploadID, number: Int)
    case outdated(version: Int, current: Int)
    case busy(UploadID, number: Int)
    case superseded(UploadID, number: Int)
    case behind(LogIndex)
    case noPartialFile(UploadID, number: Int)
    case notContinued(UploadID, number: Int)

    package var description: String {
        switch self {
        case .notPromised(let upload, let number):
            """
            this server has no reservation for shard \(number) of upload \(upload): the upload is \
            closed, or the shard is sealed or allocated elsewhere
            """
        case .outdated(let version, let current):
            "the shard was reallocated (current version \(current), requested \(version))"
        case .busy(let upload, let number):
            "shard \(number) of upload \(upload) is already being received; retry later"
        case .superseded(let upload, let number):
            "a newer transfer of shard \(number) of upload \(upload) replaced this one"
        case .noPartialFile(let upload, let number):
            "this server no longer has the start of its file of shard \(number) of upload \(upload)"
        case .notContinued(let upload, let number):
            "the connection for shard \(number) of upload \(upload) has ended before its file did"
        case .behind(let index):
            "this server timed out applying the log up to index \(index); retry later"
        }
    }
}
