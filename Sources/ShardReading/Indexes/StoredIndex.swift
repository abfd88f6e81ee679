import DatasetIndex
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner

/// The files of an index, and how to read verified pages from them.
struct StoredIndex: Sendable {
    let root: CID
    let upload: UploadID
    let byteCount: Int
    /// Whether this peer has every file.
    let isLocal: Bool
    private let files: [CID]

    init?(root: CID, layout: UploadID, in state: PinsetState, localPeer: PeerID) {
        guard let record = state.index(ofLayout: layout) else { return nil }
        let records = state.shards(ofUpload: record.upload)
        self.root = root
        upload = record.upload
        files = records.map(\.description.cid)
        isLocal = records.allSatisfy { $0.hasGoodCopy(on: localPeer) }
        byteCount = records.map(\.description).reduce(0) {
            $0 + $1.payloadByteCount - $1.blockCount * IndexPage.prefixByteCount
        }
        guard pageCount <= files.count * IndexPage.maximumCountPerFile else { return nil }
    }

    var pageCount: Int { IndexPage.count(forByteCount: byteCount) }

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
            await shards.files.requestInspection(of: file, on: placement.members[file.peer])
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
