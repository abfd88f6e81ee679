import DatasetIndex
import Importer
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// The files of an index, and how to read verified pages from them.
struct StoredIndex: Sendable {
    /// The pages that the list node of each file links to, by file number.
    private final class PageLists: Sendable {
        /// Shared by the copies of a `StoredIndex`.
        let keys = Mutex<[Int: Set<Key32>]>([:])
    }

    /// Covers a link in a list node, or the node's section head.
    private static let linkByteCount = 64

    let root: CID
    let upload: UploadID
    let byteCount: Int
    /// Whether this peer has every file.
    let isLocal: Bool
    /// See `IndexRecord.isUnchecked`.
    let isUnchecked: Bool
    private let files: [CID]
    private let fileByteCounts: [Int]
    private let lists: PageLists?

    /// - Parameter provesPages: Whether `provenPages` checks anything beyond the checksums.
    init?(
        root: CID, layout: UploadID, in state: PinsetState, localPeer: PeerID,
        provesPages: Bool = false
    ) {
        guard let record = state.index(ofLayout: layout) else { return nil }
        let records = state.shards(ofUpload: record.upload)
        self.root = root
        upload = record.upload
        isUnchecked = record.isUnchecked
        files = records.map(\.description.cid)
        fileByteCounts = records.map(\.description.fileByteCount)
        lists = provesPages ? PageLists() : nil
        isLocal = records.allSatisfy {
            $0.copies.contains { $0.isGood && state.owner(of: $0.peer) == localPeer }
        }
        byteCount = records.map(\.description).reduce(0) {
            $0 + $1.payloadByteCount - $1.blockCount * IndexPage.prefixByteCount
        }
        guard pageCount <= files.count * IndexPage.maximumCountPerFile else { return nil }
    }

    var pageCount: Int { IndexPage.count(forByteCount: byteCount) }

    var provesPages: Bool { lists != nil }

    /// Like `pages`. With `provesPages`, a page of another index is an error although it is intact.
    func provenPages(
        _ numbers: [Int], from shards: ShardReader
    ) async throws -> [Result<(cid: CID, content: [UInt8]), any Error>] {
        var pages = try await pages(numbers, from: shards)
        guard let lists else { return pages }
        for (position, number) in numbers.enumerated() {
            guard case .success(let page) = pages[position] else { continue }
            let file = number / IndexPage.maximumCountPerFile
            if lists.keys.withLock({ $0[file] == nil }) {
                let keys = try await pageKeys(ofFile: file, from: shards)
                lists.keys.withLock { $0[file] = keys }
            }
            if lists.keys.withLock({ $0[file]?.contains(page.cid.multihashKey32) }) != true {
                pages[position] = .failure(CorruptIndex("page \(number) is of another index"))
            }
        }
        return pages
    }

    /// The CID and content of each page.
    func pages(
        _ numbers: [Int], from shards: ShardReader
    ) async throws -> [Result<(cid: CID, content: [UInt8]), any Error>] {
        let ranges = numbers.map(section)
        let (outcomes, _) = try await shards.read(ranges) { candidates in
            let verifier = BlockVerifier()
            return candidates.map { position, fetched in
                fetched.bytes.withUnsafeReadableBytes {
                    // The reader tries the other replicas and reports the failure.
                    (try? IndexPage.verify($0, number: numbers[position], with: verifier)) != nil
                }
            }
        }
        return numbers.indices.map { position in
            Result {
                let section = try outcomes[position].mapError {
                    $0.error(for: ranges[position].shard)
                }.get()
                return try section.withUnsafeReadableBytes { bytes in
                    var cursor = ByteCursor(bytes)
                    _ = try cursor.count()
                    let cid = try cursor.cid()
                    let start = cursor.position + IndexPage.prefixByteCount
                    return (
                        cid: cid, content: Array(UnsafeRawBufferPointer(rebasing: bytes[start...]))
                    )
                }
            }
        }
    }

    /// Copies the index to a scratch file, and verifies each of its files against the recorded CID.
    func download(from shards: ShardReader) async throws -> IndexReader {
        let storage = shards.environment.storage
        let spool = try await storage.workers.run { try IndexSpool(scratch: storage.scratch) }
        for (number, file) in files.enumerated() {
            let first = number * IndexPage.maximumCountPerFile
            let end = min(first + IndexPage.maximumCountPerFile, pageCount)
            var links: [CID] = []
            for start in stride(from: first, to: end, by: 240) {
                let batch = try await pages(Array(start..<min(start + 240, end)), from: shards).map
                { try $0.get() }
                links += batch.map(\.cid)
                try await storage.workers.run {
                    for page in batch { try page.content.withUnsafeBytes { try spool.append($0) } }
                }
            }
            guard try ListNode.root(of: links) == file else {
                throw CorruptIndex("file \(file) contains pages of another index")
            }
        }
        return try await storage.workers.run { try spool.finish(root: root) }
    }

    /// Makes the holders check their files, for damage that page checksums do not locate.
    func requestInspection(by shards: ShardReader) async throws {
        let placement = try await shards.placement(of: Set(files))
        for file in placement.routes.values.flatMap(\.files) {
            await shards.files.requestInspection(of: file, on: placement.holders[file.peer])
        }
    }

    /// Reads the list node that follows a file's last page. Its CID is that of the file.
    private func pageKeys(ofFile number: Int, from shards: ShardReader) async throws -> Set<Key32> {
        let (file, first) = (files[number], number * IndexPage.maximumCountPerFile)
        let count = min(IndexPage.maximumCountPerFile, pageCount - first)
        let start = section(ofPage: first + count - 1).range.upperBound
        let end = min(start + (count + 1) * Self.linkByteCount, fileByteCounts[number])
        let (outcomes, _) = try await shards.read([ShardRange(shard: file, range: start..<end)]) {
            // The reader tries the other replicas and reports the failure.
            $0.map { (try? Self.links(of: file, in: $0.fetched.bytes)) != nil }
        }
        let section = try outcomes[0].mapError { $0.error(for: file) }.get()
        return Set(try Self.links(of: file, in: section).map(\.multihashKey32))
    }

    private static func links(of file: CID, in section: ByteBuffer) throws -> [CID] {
        try section.withUnsafeReadableBytes { bytes in
            var cursor = ByteCursor(bytes)
            let length = try cursor.count()
            let cid = try cursor.cid()
            let node = UnsafeRawBufferPointer(
                rebasing: bytes[cursor.position...].prefix(max(0, length - cid.byteCount)))
            guard try BlockVerifier().verify(file, node) else {
                throw CorruptIndex("file \(file) has no intact list of its pages")
            }
            return try DAGLinks.links(of: file, node)
        }
    }

    private func section(ofPage number: Int) -> ShardRange {
        let (file, position) = number.quotientAndRemainder(
            dividingBy: IndexPage.maximumCountPerFile)
        let full = IndexPage.contentByteCount
        let start =
            FragmentLayout.headerByteCount + position
            * IndexPage.sectionByteCount(contentByteCount: full)
        let length = IndexPage.sectionByteCount(
            contentByteCount: min(full, byteCount - number * full))
        return ShardRange(shard: files[file], range: start..<start + length)
    }
}
