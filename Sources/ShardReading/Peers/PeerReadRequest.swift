import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardStorage

/// The read requests between peers (RFC 0018).
///
/// `disk` and `audit` are sent only to peers with disks.
package enum PeerReadRequest: Equatable, Sendable {
    package struct Extent: Equatable, Sendable {
        let copy: ShardCopyID
        let range: Range<Int>
    }

    enum Status: UInt8 {
        case unreadable, read
        /// The disk is offline, or belongs to another peer.
        case offline
    }

    /// The response is one `Status` per extent, then the unverified bytes.
    case ranges([Extent], disk: PeerID? = nil)
    /// The response is a `SearchResponse` as of `minimumIndex` or later.
    case search(CID, minimumIndex: LogIndex)
    /// Makes the holder check a file that yielded wrong bytes. The response is empty.
    case inspect(ShardCopyID, disk: PeerID? = nil)
    /// The response is the block, if it is intact on every disk of the peer that has it.
    case audit(CID, minimumIndex: LogIndex)

    static let maximumRangeByteCount = 8 << 20
    static let maximumRangeCount = 4096
    /// Precedes the ID of a disk and the request that is meant for it.
    private static let diskTag: UInt8 = 4

    package var encoded: ByteBuffer {
        var bytes: [UInt8] = []
        func append(_ cid: CID, _ numbers: Int...) {
            cid.append(to: &bytes)
            for number in numbers { bytes.appendNumber(UInt64(number)) }
        }
        func begin(_ tag: UInt8, disk: PeerID?) {
            bytes = disk.map { [Self.diskTag] + $0.publicKey + [tag] } ?? [tag]
        }
        switch self {
        case .ranges(let extents, let disk):
            begin(1, disk: disk)
            for extent in extents {
                append(
                    extent.copy.shard, extent.copy.generation, extent.range.lowerBound,
                    extent.range.count)
            }
        case .search(let cid, let index):
            bytes = [2]
            append(cid)
            bytes.appendNumber(index.rawValue)
        case .inspect(let copy, let disk):
            begin(3, disk: disk)
            append(copy.shard, copy.generation)
        case .audit(let cid, let index):
            bytes = [5]
            append(cid)
            bytes.appendNumber(index.rawValue)
        }
        return ByteBuffer(bytes: bytes)
    }

    package init(decoding buffer: ByteBuffer) throws {
        self = try buffer.decodeMessage { cursor -> Self in
            var (tag, disk) = (try cursor.byte(), PeerID?.none)
            if tag == Self.diskTag {
                disk = try PeerID(publicKey: (0..<32).map { _ in try cursor.byte() })
                tag = try cursor.byte()
            }
            switch tag {
            case 1: return .ranges(try Self.extents(&cursor), disk: disk)
            case 2 where disk == nil:
                return try .search(cursor.cid(), minimumIndex: LogIndex(rawValue: cursor.number()))
            case 3:
                return try .inspect(
                    ShardCopyID(shard: cursor.cid(), generation: cursor.count()), disk: disk)
            case 5 where disk == nil:
                return try .audit(cursor.cid(), minimumIndex: LogIndex(rawValue: cursor.number()))
            default: throw InvalidReadMessage()
            }
        }
    }

    private static func extents(_ cursor: inout ByteCursor) throws -> [Extent] {
        var extents: [Extent] = []
        var allowance = maximumRangeByteCount
        while !cursor.isAtEnd {
            let copy = try ShardCopyID(shard: cursor.cid(), generation: cursor.count())
            let (start, count) = (try cursor.count(), try cursor.count())
            guard count <= allowance, start < 1 << 60, extents.count < maximumRangeCount else {
                throw InvalidReadMessage()
            }
            allowance -= count
            extents.append(Extent(copy: copy, range: start..<start + count))
        }
        return extents
    }
}

/// What one peer knows about a block.
package struct SearchResponse: Equatable, Sendable {
    static let maximumRootCount = 16

    /// The peer has a replica of a shard with the block.
    var hasBlock = false
    /// Pinned roots whose index may list the block.
    var roots: [CID] = []

    var encoded: ByteBuffer {
        var bytes: [UInt8] = [hasBlock ? 1 : 0]
        for root in roots.prefix(Self.maximumRootCount) { root.append(to: &bytes) }
        return ByteBuffer(bytes: bytes)
    }
}

extension SearchResponse {
    package init(decoding buffer: ByteBuffer) throws {
        self = try buffer.decodeMessage { cursor in
            var response = SearchResponse(hasBlock: try cursor.byte() == 1)
            while !cursor.isAtEnd { response.roots.append(try cursor.cid()) }
            return response
        }
    }
}

package struct InvalidReadMessage: Error, CustomStringConvertible {
    package var description: String { "a server's read message is malformed or exceeds its limits" }
}

extension ByteBuffer {
    fileprivate func decodeMessage<Message>(
        _ decode: (inout ByteCursor) throws -> Message
    ) throws -> Message {
        try withUnsafeReadableBytes { bytes in
            var cursor = ByteCursor(bytes)
            // The cursor's errors carry no detail.
            guard let message = try? decode(&cursor), cursor.isAtEnd else {
                throw InvalidReadMessage()
            }
            return message
        }
    }
}
