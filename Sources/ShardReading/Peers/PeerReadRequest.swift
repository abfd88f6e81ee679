import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardStorage

/// The read requests between peers, available from cluster version 2 (RFC 0018).
package enum PeerReadRequest: Equatable, Sendable {
    package struct Extent: Equatable, Sendable {
        let copy: ShardCopyID
        let range: Range<Int>
    }

    /// The response is one status byte per extent (1 if it was read), then the unverified bytes.
    case ranges([Extent])
    /// The response is a `SearchResponse` as of `minimumIndex` or later.
    case search(CID, minimumIndex: LogIndex)
    /// Makes the holder check a file that yielded wrong bytes. The response is empty.
    case inspect(ShardCopyID)

    static let requiredVersion = 2
    static let maximumRangeByteCount = 8 << 20
    static let maximumRangeCount = 4096

    package var encoded: ByteBuffer {
        var bytes: [UInt8] = []
        func append(_ cid: CID, _ numbers: Int...) {
            cid.append(to: &bytes)
            for number in numbers { bytes.appendNumber(UInt64(number)) }
        }
        switch self {
        case .ranges(let extents):
            bytes = [1]
            for extent in extents {
                append(
                    extent.copy.shard, extent.copy.generation, extent.range.lowerBound,
                    extent.range.count)
            }
        case .search(let cid, let index):
            bytes = [2]
            append(cid)
            bytes.appendNumber(index.rawValue)
        case .inspect(let copy):
            bytes = [3]
            append(copy.shard, copy.generation)
        }
        return ByteBuffer(bytes: bytes)
    }

    package init(decoding buffer: ByteBuffer) throws {
        self = try buffer.decodeMessage { cursor -> Self in
            switch try cursor.byte() {
            case 1: return .ranges(try Self.extents(&cursor))
            case 2:
                return try .search(cursor.cid(), minimumIndex: LogIndex(rawValue: cursor.number()))
            case 3:
                return try .inspect(ShardCopyID(shard: cursor.cid(), generation: cursor.count()))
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
    package var description: String { "a peer's read message is malformed or exceeds its limits" }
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
