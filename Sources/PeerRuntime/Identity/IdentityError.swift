import Pinset
import PosixIO

/// Why a peer has no identity to work under. Every case names the file.
package enum IdentityError: Error, Equatable, Sendable, CustomStringConvertible {
    case missing(path: String)
    case exists(path: String)
    case readableByOthers(path: String, permissions: UInt32)
    case malformed(path: String, finding: String)
    /// The key in the file is not the one of the peer ID beside it.
    case keyDiffers(path: String, named: String, found: String)
    case io(IOError)

    package var description: String {
        switch self {
        case .missing(let path) where path.hasSuffix("/" + StorageID.fileName):
            """
            \(path) is missing; mount the data directory, restore the file with `ingestd restore`, \
            or start once with --replace-storage if this server's shards are lost
            """
        case .missing(let path):
            "\(path) is missing; name the server's data directory with --data, or mount it. For a "
                + "new server, run ingestd init"
        case .exists(let path):
            "\(path) already exists and will not be overwritten; move it away to create a "
                + "new identity"
        case .readableByOthers(let path, let permissions):
            """
            \(path) has mode \(String(permissions, radix: 8)), so other users may have read the \
            secret it contains; run chmod 600 on it
            """
        case .malformed(let path, let finding):
            "\(path) is corrupt (\(finding)); restore it from a backup"
        case .keyDiffers(let path, let named, let found):
            "\(path) names server \(named) but holds the key of \(found); restore it from a backup"
        case .io(let error):
            error.description
        }
    }
}
