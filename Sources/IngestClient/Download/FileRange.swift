import Importer
import Multiformats

/// Verified bytes of a file.
struct FilePiece: Sendable {
    let offset: Int
    let bytes: ArraySlice<UInt8>
    /// Whether a local file has these bytes at this offset.
    var isLocal = false

    var end: Int { offset + bytes.count }
}

/// Consecutive links of one node of a file. It ends where blocks end, so no block is in two ranges.
struct FileRange: Sendable {
    struct Link: Sendable {
        let cid: CID
        let tsize: UInt64
        /// Offsets in the file, like all others here.
        let bytes: Range<Int>
    }

    /// That of `FileWalk`.
    private static let depthLimit = 64

    let item: UnixFSItem
    /// Where the node's content begins.
    let origin: Int
    let depth: Int
    private(set) var links: [Link] = []
    /// The first range of a node includes the content that the node has itself.
    private(set) var bytes: Range<Int>

    /// All of a node.
    init(_ item: UnixFSItem, origin: Int = 0, depth: Int = 0) {
        self.item = item
        self.origin = origin
        self.depth = depth
        var end = origin + item.node.payload.count
        for (link, byteCount) in zip(item.node.links, item.node.blockByteCounts) where byteCount > 0
        {
            links.append(Link(cid: link.cid, tsize: link.tsize, bytes: end..<end + byteCount))
            end += byteCount
        }
        bytes = origin..<end
    }

    /// The node's own content, if this range includes it.
    var ownContent: FilePiece? {
        guard bytes.lowerBound == origin, !item.node.payload.isEmpty else { return nil }
        return FilePiece(offset: origin, bytes: item.block[item.node.payload])
    }

    /// Cuts it into ranges of about `byteCount`. A link that is longer becomes a range of its own.
    func split(byteCount: Int) -> [FileRange] {
        var ranges: [FileRange] = []
        var current = self
        current.links = []
        current.bytes = bytes.lowerBound..<(links.first?.bytes.lowerBound ?? bytes.upperBound)
        for link in links {
            if !current.bytes.isEmpty, current.bytes.count + link.bytes.count > byteCount {
                ranges.append(current)
                current.links = []
                current.bytes = link.bytes
            }
            current.links.append(link)
            current.bytes = current.bytes.lowerBound..<link.bytes.upperBound
        }
        return ranges + [current]
    }

    /// All of the node that a link leads to.
    func child(_ link: Link, block: [UInt8]) throws -> FileRange {
        let child = try UnixFSItem(link.cid, block)
        guard child.node.isFile else { throw DAGReadError.notAFile(link.cid, child.node.type) }
        guard child.node.fileByteCount == link.bytes.count else {
            throw DAGReadError.sizeMismatch(
                link.cid, expected: link.bytes.count, actual: child.node.fileByteCount)
        }
        guard depth < Self.depthLimit else {
            throw DAGReadError.tooDeep(item.cid, limit: Self.depthLimit)
        }
        return FileRange(child, origin: link.bytes.lowerBound, depth: depth + 1)
    }

    /// Passes on some of its bytes in order.
    func read(
        _ wanted: Range<Int>, load: (CID) async throws -> [UInt8],
        _ emit: (FilePiece) async throws -> Void
    ) async throws {
        var walk = try FileWalk(
            root: item.cid, range: wanted.lowerBound - origin..<wanted.upperBound - origin)
        var offset = wanted.lowerBound
        // A dag-pb leaf is requested before it is announced, so its block is here already.
        var last = (cid: item.cid, block: item.block)
        func block(_ cid: CID) async throws -> [UInt8] {
            if cid != last.cid {
                let block = try await load(cid)
                last = (cid, block)
            }
            return last.block
        }
        while true {
            let bytes: ArraySlice<UInt8>
            switch try walk.next() {
            case .needBlock(let cid):
                try await block(cid).withUnsafeBytes { try walk.supply($0, for: cid) }
                continue
            case .leaf(let leaf):
                let block = try await block(leaf.cid)
                bytes = block[try block.withUnsafeBytes { try leaf.wantedRange(in: $0) }]
            case .inlineData(let inlined): bytes = inlined[...]
            case .done: return
            }
            try await emit(FilePiece(offset: offset, bytes: bytes))
            offset += bytes.count
        }
    }
}

extension Streams {
    /// Visits the ranges of a file concurrently, each with a stream unless the caller has one.
    func forEachRange(
        of node: FileRange, _ held: HeldBlocks?, width: Int = .max,
        _ body: @escaping @Sendable (FileRange) async throws -> Void
    ) async throws {
        let ranges = node.split(byteCount: rangeByteCount(forFileOf: node.bytes.count))
        try await slots(held).forEach(ranges, width: width) { [self] range in
            if let link = range.links.first, link.cid.codec == .dagPB,
                link.bytes.count > sizes.range
            {
                let child = try range.child(link, block: await block(link.cid, held))
                return try await forEachRange(of: child, held, width: width, body)
            }
            guard held == nil else { return try await body(range) }
            try await withStream(byteCount: range.bytes.count) { try await body(range) }
        }
    }
}
