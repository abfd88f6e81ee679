import Pinset
import PosixIO

/// Why a state cannot be rebuilt.
package enum RebuildError: Error, CustomStringConvertible {
    case badRecord(path: String, cause: String)
    case unreadableRecord(IOError)
    case badBackup(path: String, cause: String)
    case refused(Refusal)

    package var description: String {
        switch self {
        case .badRecord(let path, let cause):
            """
            \(path) is not a valid root record: \(cause); restore the file from a copy, or move it \
            away to continue without it
            """
        case .unreadableRecord(let error):
            """
            cannot read a root record: \(error); fix the cause and retry, because the record may \
            be the only one of its pin
            """
        case .badBackup(let path, let cause):
            "cannot read \(path): \(cause); use another backup, or run `ingestd rebuild`"
        case .refused(let refusal): "the root records are inconsistent: \(refusal)"
        }
    }
}
