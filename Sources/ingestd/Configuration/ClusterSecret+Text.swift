import IngestAPI
import PeerRuntime
import PeerTransport

extension ClusterSecret {
    /// Reads a secret file in any encoding that `TextFile` accepts.
    static func load(from path: String) throws(IdentityError) -> ClusterSecret {
        try load(from: path) { TextFile.trimmed(try TextFile.decode($0)) }
    }
}
