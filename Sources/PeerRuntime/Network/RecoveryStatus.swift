/// A recovery that the operator has not finished on a peer.
package struct RecoveryStatus: Codable, Equatable, Sendable {
    /// A version, tag, pin or draft that has a root record on the peer's disk, but is not in the state.
    package struct Item: Codable, Hashable, Sendable {
        /// `NAME@7`, `NAME@TAG`, `DRAFT of NAME`, or empty for a plain pin.
        package var name: String
        /// `nil` for a draft.
        package var root: String?
        /// Set for changed settings and audit entries, which `name` describes.
        package var isChange: Bool?

        package init(name: String, root: String?) {
            self.name = name
            self.root = root
        }

        package init(change: String) { (name, isChange) = (change, true) }
    }

    private static let itemLimit = 100

    /// The first items.
    package var missing: [Item]
    package var missingCount: Int
    /// The names of the disks that the recovery has not seen, by ID. Some may have been added since.
    package var unseen: [String: String]?

    package init(missing all: [Item], unseen: [String: String]? = nil) {
        self.unseen = unseen
        missing = Array(all.prefix(Self.itemLimit))
        missingCount = all.count
    }

    private enum CodingKeys: String, CodingKey {
        case missing, unseen
        case missingCount = "missing_count"
    }
}
