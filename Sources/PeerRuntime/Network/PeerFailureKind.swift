/// Classifies an error response. Status 500 also covers faults such as exhausted file descriptors,
/// which say nothing about the stored data.
package enum PeerFailureKind: String, Sendable {
    /// The requested data is corrupt or missing on the responder's disk.
    case corrupt
    case other

    package static let headerName = "Ingest-Peer-Failure"

    package init(header: String?) {
        self = header.flatMap(PeerFailureKind.init(rawValue:)) ?? .other
    }
}
