/// The shards of a file or subtree: `GET /pins/{root}/placement`.
package struct FilePlacement: Codable, Equatable, Sendable {
    package struct Shard: Codable, Equatable, Sendable {
        /// Position in the root's shard table.
        package var number: Int
        package var cid: String
        /// The distinct blocks of the file or subtree in this shard, and their total size.
        package var blocks: Int
        package var bytes: UInt64
        /// The peers with a replica or fragment.
        package var peers: [String]
        /// Those of their disks that hold one; absent if all files are in data directories.
        package var disks: [String]?
        package var available: Bool

        package init(
            number: Int, cid: String, blocks: Int, bytes: UInt64, peers: [String], available: Bool
        ) {
            self.number = number
            self.cid = cid
            self.blocks = blocks
            self.bytes = bytes
            self.peers = peers
            self.available = available
        }
    }

    package var root: String
    package var path: String
    package var cid: String
    /// `file`, `directory`, `symlink` or `unknown`.
    package var type: String
    /// Regular files in the subtree.
    package var files: Int
    package var blocks: Int
    package var bytes: UInt64
    /// `false` if some blocks could not be located, because both their shard and the index are unavailable.
    package var complete: Bool
    package var shards: [Shard]

    package init(
        root: String, path: String, cid: String, type: String, files: Int, complete: Bool,
        shards: [Shard]
    ) {
        self.root = root
        self.path = path
        self.cid = cid
        self.type = type
        self.files = files
        self.complete = complete
        self.shards = shards
        blocks = shards.reduce(0) { $0 + $1.blocks }
        bytes = shards.reduce(0) { $0 + $1.bytes }
    }
}

/// One line of `GET /pins/{root}/unavailable`.
package struct UnavailableFile: Codable, Equatable, Sendable {
    /// Relative to the root; empty for the root itself.
    package var path: String
    package var cid: String
    /// As in `FilePlacement`.
    package var type: String
    /// The unavailable shards that the path needs, as far as they are known.
    package var shards: [String]
    /// False if an offline holder may bring it back. Releases up to 0.6.0 omit it.
    package var lost: Bool?

    package init(path: String, cid: String, type: String, shards: [String], lost: Bool? = nil) {
        self.lost = lost
        self.path = path
        self.cid = cid
        self.type = type
        self.shards = shards
    }
}
