import Multiformats

/// The result of one peer's probe of another.
package struct PeerLink: Equatable, Sendable, Codable {
    /// The ID of the probed peer.
    package var peer: String
    /// The round trip of a request. Absent after a failure.
    package var microseconds: Int?
    package var failure: String?

    package init(to peer: PeerID, microseconds: Int? = nil, failure: String? = nil) {
        self.peer = peer.description
        self.microseconds = microseconds
        self.failure = failure
    }
}
