/// What a peer reports of its secrets and certificates. Secrets appear only as fingerprints.
package struct KeyStatus: Codable, Equatable, Sendable {
    package struct Secret: Codable, Equatable, Sendable {
        package var inUse: String
        /// At most one of these two is set: the secret that the peer trusts too.
        package var next: String?
        package var previous: String?
        /// Its secret file has changed since the daemon started.
        package var needsRestart = false

        package init(inUse: String, next: String? = nil, previous: String? = nil) {
            (self.inUse, self.next, self.previous) = (inUse, next, previous)
        }
    }

    /// `nil` for a standalone daemon.
    package var secret: Secret?
    /// In seconds since 1970, by the name of the setting.
    package var certificateEnds: [String: Int]

    package init(secret: Secret? = nil, certificateEnds: [String: Int] = [:]) {
        (self.secret, self.certificateEnds) = (secret, certificateEnds)
    }
}
