import IngestAPI
import Multiformats

/// Why an upload cannot build on an earlier version.
package enum BaseError: CodedError, Equatable {
    case notFound(String)
    case forbidden(String)
    case severalOwners(String, [String])
    case unknownVersion(String)
    case blockMissing(CID)
    /// A resumed upload would reuse other blocks than it did before.
    case changed

    package var errorCode: ErrorCode {
        switch self {
        case .notFound, .unknownVersion: .pinNotFound
        case .forbidden: .forbidden
        case .severalOwners: .conflict
        case .blockMissing: .baseBlockMissing
        case .changed: .uploadGone
        }
    }

    package var description: String {
        switch self {
        case .notFound(let base):
            "base '\(base.prefix(255))' is neither a pinned root nor the name of a pin; list pins "
                + "with `ingest-cli pin ls`, or upload without a base"
        case .forbidden(let base):
            "base '\(base.prefix(255))' belongs to another token, and reusing it requires the read "
                + "scope; use another token, or upload without a base"
        case .severalOwners(let name, let owners):
            "the base name '\(name.prefix(255))' has several owners "
                + "(\(owners.joined(separator: ", "))); select an owner, or use the root CID"
        case .unknownVersion(let base):
            "the base '\(base.prefix(255))' is no live version of its dataset; list them with "
                + "`ingest-cli versions`, or upload without a base"
        case .blockMissing(let cid):
            "block \(cid) is neither in the CAR nor in a reusable shard of the base; request the "
                + "base's blocks again and repeat the upload"
        case .changed: "stored shards that the upload reuses have changed or cannot be read"
        }
    }
}
