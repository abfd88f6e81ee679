/// The response of `GET /entries/{root}/{path}`: a node and, for a directory, a page of its entries.
package struct DirectoryPage: Equatable, Sendable, Codable {
    package enum NodeType: String, Sendable, Codable {
        case file, directory, symlink
        /// Not UnixFS, or unreadable.
        case unknown
    }

    package struct Entry: Equatable, Sendable, Codable {
        /// Bytes that are not UTF-8 appear as U+FFFD.
        package var name: String
        /// The exact name, percent-encoded for a URL path or query.
        package var segment: String
        package var cid: String
        package var type = NodeType.unknown
        /// Content bytes of a file; otherwise the cumulative size of the node's blocks.
        package var size: UInt64
        /// Why the node could not be read.
        package var error: String?

        package init(name: [UInt8], cid: String, size: UInt64) {
            var escaped: [UInt8] = []
            PercentCoding.appendQueryEscaped(name, to: &escaped)
            self.name = String(decoding: name, as: UTF8.self)
            segment = String(decoding: escaped, as: UTF8.self)
                .split(separator: "+", omittingEmptySubsequences: false).joined(separator: "%20")
            self.cid = cid
            self.size = size
        }
    }

    /// The node that the path names. Its name is empty.
    package var node: Entry
    /// In stored order: by name, or by hash in a sharded directory.
    package var entries: [Entry] = []
    /// Whether more entries follow.
    package var isTruncated = false

    private enum CodingKeys: String, CodingKey {
        case node, entries
        case isTruncated = "truncated"
    }

    package init(node: Entry) { self.node = node }
}
