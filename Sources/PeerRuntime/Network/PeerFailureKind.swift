/// Classifies an error response. Status 500 also covers faults such as exhausted file descriptors,
/// which say nothing about the stored data.
package enum PeerFailureKind: String, Sendable {
    /// The requested data is corrupt or missing on the responder's disk.
    case corrupt
    case other

    package static let headerName = "Ingest-Peer-Failure"

    /// - Parameter header: Absent in responses of release 0.1.0, which are classified by their text.
    package init(header: String?, status: Int, message: String) {
        if let header {
            self = PeerFailureKind(rawValue: header) ?? .other
        } else {
            let namesFile = message.hasPrefix("shard file ") || message.hasPrefix("block ")
            self = status == 500 && namesFile ? .corrupt : .other
        }
    }
}
