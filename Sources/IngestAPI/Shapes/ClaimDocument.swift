/// A version or plain pin that keeps a root stored.
package struct ClaimDocument: Equatable, Sendable, Codable {
    /// The dataset; for a plain pin its label, which may be empty.
    package var name: String
    /// `nil` for a plain pin.
    package var version: Int?
    package var tags: [String]
    /// The owner's name, or its ID if it has none.
    package var owner: String?
    /// Set if the claim is removed: when it can no longer be restored.
    package var removedUntil: WallTime?

    package init(
        name: String, version: Int?, tags: [String], owner: String?, removedUntil: WallTime?
    ) {
        (self.name, self.version, self.tags) = (name, version, tags)
        (self.owner, self.removedUntil) = (owner, removedUntil)
    }

    private enum CodingKeys: String, CodingKey {
        case name, version, tags, owner
        case removedUntil = "removed_until"
    }
}

/// The query parameter that sets how long a removal can be undone.
package enum KeepFor {
    package static let name = "keep-for"
    /// Deletes immediately, even if the daemon has a default window. Releases up to 0.5.0 have no
    /// such default, and refuse this value.
    package static let immediate = "none"
}
