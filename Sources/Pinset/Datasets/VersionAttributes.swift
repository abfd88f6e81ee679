import Multiformats
import ShardPlanner

/// The attributes and change times of a version's files (RFC 0033). Needs cluster version 4.
///
/// The state keeps the layers of the tree, and interprets no row.
package struct VersionAttributes: Equatable, Sendable {
    /// The rows that are stored in shards.
    package struct Tree: Equatable, Sendable {
        package var root: CID
        /// Oldest first. The state sets them.
        package var layers: [UploadID] = []
        package var nodeCount: Int
        /// The nodes that have been replaced since the tree was last written whole.
        package var deadNodeCount: Int
        /// False if its rows have only times.
        package var hasAttributes: Bool

        package init(root: CID, nodeCount: Int, deadNodeCount: Int, hasAttributes: Bool) {
            self.root = root
            self.nodeCount = nodeCount
            self.deadNodeCount = deadNodeCount
            self.hasAttributes = hasAttributes
        }
    }

    package static let recentByteLimit = 2048

    /// Also the ID of the stack that lists the tree's layers.
    package var id: UploadID
    /// The time of the files that no row covers; `nil` for the version's date.
    package var since: LogTime?
    /// The times of the latest changes, which take precedence over the tree.
    package var recent: [UInt8] = []
    package var tree: Tree?
    /// The version is a copy from another cluster, whose attributes may still replace these.
    package var isProvisional = false
    /// When an edit that changed only attributes produced them. Needs cluster version 5.
    package var amendedAt: LogTime?

    package init(id: UploadID) { self.id = id }
}

/// The attributes that a command gives a version.
package struct AttributeChange: Equatable, Sendable {
    /// `nil` if every file has the version's date and no attribute.
    package var attributes: VersionAttributes?
    /// The attributes that they were derived from.
    package var basis: UploadID?
    /// Whether the tree links to nodes in the layers of `basis`.
    package var sharesLayers = false
    /// Has the new nodes of the tree.
    package var layer: SealedUpload?

    package init(_ attributes: VersionAttributes?, basis: UploadID? = nil) {
        self.attributes = attributes
        self.basis = basis
    }
}

extension Claim {
    /// What the dataset shows while this is its newest version.
    package var currentAttributes: VersionAttributes? {
        version?.amendedAttributes ?? version?.attributes
    }

    /// The layers that the claim needs besides those of its root.
    package var attributeLayers: [UploadID] {
        attributeTrees.flatMap(\.tree.layers).withoutRepeats
    }

    /// With the IDs of their stacks.
    var attributeTrees: [(id: UploadID, tree: VersionAttributes.Tree)] {
        [version?.attributes, version?.amendedAttributes].compactMap { attributes in
            guard let attributes, let tree = attributes.tree else { return nil }
            return (attributes.id, tree)
        }
    }

    /// Replaces the version's attributes and the amended ones, where they exist.
    package mutating func updateAttributes(_ change: (VersionAttributes) -> VersionAttributes?) {
        guard var own = version else { return }
        own.attributes = own.attributes.flatMap(change)
        own.amendedAttributes = own.amendedAttributes.flatMap(change)
        version = own
    }
}

extension DraftID {
    /// Reports list the attributes of a dataset's versions as an internal draft with this name.
    package static let attributes = ".attributes"

    /// Whether a result of `PinsetState.label(of:)` names a dataset's attributes.
    package static func namesAttributes(_ label: String) -> Bool {
        label.hasPrefix(attributes + " ")
    }
}
