import Pinset
import ShardPlanner

/// Why a peer rejects a transfer.
package enum ShardIntakeError: Error, Equatable, CustomStringConvertible {
    case notPromised(UploadID, number: Int)
    case outdated(version: Int, current: Int)
    case busy(UploadID, number: Int)
    case superseded(UploadID, number: Int)
    case behind(LogIndex)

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
        case .behind(let index):
            "this server timed out applying the log up to index \(index); retry later"
        }
    }
}
