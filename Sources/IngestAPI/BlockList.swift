import Importer
import Multiformats

/// The request and the response of `POST /blocks` (RFC 0062).
package enum BlockList {
    /// What to send of a *leaf*, which is a UnixFS file or symlink without links. Any other block is
    /// always sent completely.
    package enum LeafExtent: UInt8, Sendable {
        case complete = 0
        /// The first `prefixByteCount` bytes.
        case prefix = 1
        case nothing = 2
    }

    package struct Item: Hashable, Sendable {
        package let cid: CID
        package let leafExtent: LeafExtent

        package init(_ cid: CID, ofLeaf leafExtent: LeafExtent = .complete) {
            self.cid = cid
            self.leafExtent = leafExtent
        }

        /// The response to this item.
        package func part(of block: UnsafeRawBufferPointer) -> Part {
            // The client reports a block that is not UnixFS.
            guard leafExtent != .complete, let node = try? UnixFSNode(cid: cid, block: block),
                node.links.isEmpty, node.isFile || node.type == .symlink
            else { return .block(Array(block)) }
            return .leaf(prefix: leafExtent == .prefix ? Array(block.prefix(prefixByteCount)) : [])
        }
    }

    package enum Part: Equatable, Sendable {
        case block([UInt8])
        /// It cannot be verified against the CID.
        case leaf(prefix: [UInt8])

        package var bytes: [UInt8] {
            switch self {
            case .block(let bytes), .leaf(let bytes): bytes
            }
        }
    }

    private enum Tag: UInt8 {
        case unreadable = 0
        case block = 1
        case leaf = 2
    }

    package static let path = "/blocks"
    /// The most items in one request.
    package static let itemLimit = 4096
    /// The most roots in one request. A comparison has two.
    package static let rootLimit = 2
    /// The parts of a response have at most this many bytes, unless there is only one.
    package static let responseByteLimit = 2 << 20
    /// Covers the start of the dag-pb Data field, the UnixFS type, and the length of the content.
    package static let prefixByteCount = 16

    package static func encodeRequest(_ items: some Sequence<Item>) -> [UInt8] {
        var bytes: [UInt8] = []
        for item in items {
            bytes.append(item.leafExtent.rawValue)
            bytes.append(item.cid)
        }
        return bytes
    }

    /// - Throws: If the body is malformed or has more than `itemLimit` items.
    package static func decodeRequest(_ body: UnsafeRawBufferPointer) throws(ByteCursorError)
        -> [Item]
    {
        var cursor = ByteCursor(body)
        var items: [Item] = []
        while !cursor.isAtEnd {
            guard items.count < itemLimit, let extent = LeafExtent(rawValue: try cursor.byte())
            else { throw ByteCursorError() }
            items.append(Item(try cursor.cid(), ofLeaf: extent))
        }
        return items
    }

    /// - Parameter part: `nil` for a block that cannot be read.
    package static func append(_ part: Part?, toResponse bytes: inout [UInt8]) {
        let tag: Tag =
            switch part {
            case nil: .unreadable
            case .block: .block
            case .leaf: .leaf
            }
        bytes.append(tag.rawValue)
        bytes.appendRun(part?.bytes ?? [])
    }

    /// - Returns: The parts for the first items, at least one. Nothing has been verified.
    /// - Throws: Also for a leaf in place of a block that was requested completely.
    package static func decodeResponse(_ body: UnsafeRawBufferPointer, to items: [Item])
        throws(ByteCursorError) -> [Part?]
    {
        var cursor = ByteCursor(body)
        var parts: [Part?] = []
        for item in items where parts.isEmpty || !cursor.isAtEnd {
            let tag = Tag(rawValue: try cursor.byte())
            let bytes = try cursor.run()
            switch tag {
            case .unreadable: parts.append(nil)
            case .block: parts.append(.block(bytes))
            case .leaf where item.leafExtent != .complete: parts.append(.leaf(prefix: bytes))
            default: throw ByteCursorError()
            }
        }
        guard cursor.isAtEnd else { throw ByteCursorError() }
        return parts
    }
}
