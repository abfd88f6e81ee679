import ErasureCoding
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization
import Testing

@testable import ClusterCore
@testable import StorageTestSupport

/// The fragments of a 2+2 shard of three rows, in memory.
private final class MemoryFragments: FragmentFiles {
    let fixture: StoreFixture
    let sources: FragmentSources
    /// Each fragment in `ShardFraming.stream`.
    let streams: [[UInt8]]
    let replaced = Mutex<[Int: [UInt8]]>([:])
    let readSizes = Mutex<[Int]>([])
    private let suspected = Mutex<Set<Int>>([])

    init(seed: UInt8) async throws {
        let fixture = try StoreFixture()
        let staged = try await fixture.stage(
            [seed, seed + 1].map { try StoreFixture.block([UInt8](repeating: $0, count: 600_000)) })
        let shard = ShardDescription(
            cid: staged.cid, blockCount: 2, payloadByteCount: staged.payloadByteCount,
            fileByteCount: staged.fileByteCount, depth: 1)
        let file = try staged.open()
        let code = FragmentCode(try ErasureScheme(parsing: "2+2"), format: .xxh3Cells)
        let holder = try StoreFixture.options("").coordinator
        let fragments = try await SpooledFragment.describeAll(
            of: file, shard: shard, code: code, workers: fixture.workers)
        var streams: [[UInt8]] = []
        for number in fragments.indices {
            let body = try SpooledFragment(
                number, of: file, code: code, workers: fixture.workers)
            streams.append(try await body.reduce(into: [UInt8]()) { $0 += Array(buffer: $1) })
        }
        self.fixture = fixture
        self.streams = streams
        sources = FragmentSources(
            shard: shard, code: code,
            candidates: fragments.enumerated().map {
                FragmentSources.Source(number: $0, fragment: $1.cid, holder: holder, isGood: true)
            })
    }

    var readByteCount: Int { readSizes.withLock { $0.reduce(0, +) } }
    var suspects: Set<Int> { suspected.withLock { $0 } }

    func bytes(_ range: Range<Int>, of source: FragmentSources.Source) async throws -> [UInt8] {
        readSizes.withLock { $0.append(range.count) }
        let stream = replaced.withLock { $0[source.number] } ?? streams[source.number]
        let start = range.lowerBound - FragmentLayout.headerByteCount
        return Array(stream.dropFirst(start).prefix(range.count))
    }

    func suspect(_ source: FragmentSources.Source) async {
        suspected.withLock { _ = $0.insert(source.number) }
    }

    func flip(_ number: Int, row: Int) {
        var stream = streams[number]
        stream[sources.layout.cellRange(row: row).lowerBound + 500] ^= 1
        replaced.withLock { [stream] in $0[number] = stream }
    }

    func rows(without number: Int, bufferByteCount: Int = 0) -> FragmentRowReader {
        var others = sources
        others.candidates.remove(at: number)
        return FragmentRowReader(
            others, files: self, hashers: fixture.workers, bufferByteCount: bufferByteCount)
    }

    func rebuildsExactly(_ number: Int, bufferByteCount: Int = 0) async throws -> Bool {
        let fragment = RebuiltFragment(
            cid: sources.candidates[number].fragment, number: number,
            rows: rows(without: number, bufferByteCount: bufferByteCount))
        let rebuilt = try await fragment.reduce(into: [UInt8]()) { $0 += Array(buffer: $1) }
        return rebuilt == streams[number]
    }
}

struct FragmentRowReaderTests {
    @Test(arguments: [0, 3])
    func aRebuildReadsKFragments(number: Int) async throws {
        let files = try await MemoryFragments(seed: 1)
        #expect(try await files.rebuildsExactly(number))
        #expect(files.readByteCount <= 2 * files.sources.layout.fileByteCount)
        #expect(files.suspects.isEmpty)
    }

    @Test(arguments: [(0, 3), (1 << 20, 2), (16 << 20, 1)])
    func readsAreAsLongAsTheBufferAllows(bufferByteCount: Int, readCount: Int) async throws {
        let files = try await MemoryFragments(seed: 1)
        #expect(try await files.rebuildsExactly(0, bufferByteCount: bufferByteCount))
        // Each of the two sources has a trailer.
        #expect(files.readSizes.withLock { $0.count } == 2 * (readCount + 1))
    }

    @Test(arguments: [0, 16 << 20])
    func everySourceMayBeCorruptInADifferentRow(bufferByteCount: Int) async throws {
        let files = try await MemoryFragments(seed: 1)
        for row in 0..<3 { files.flip(row + 1, row: row) }
        #expect(try await files.rebuildsExactly(0, bufferByteCount: bufferByteCount))
        #expect(files.suspects == [1, 2, 3])
    }

    @Test func aFragmentOfAnotherShardIsReportedAndSkipped() async throws {
        let files = try await MemoryFragments(seed: 1)
        let other = try await MemoryFragments(seed: 5)
        files.replaced.withLock { $0[1] = other.streams[1] }
        #expect(try await files.rebuildsExactly(0))
        #expect(files.suspects == [1])
    }

    @Test func aRowWithTooFewIntactCellsFails() async throws {
        let files = try await MemoryFragments(seed: 1)
        for number in [1, 2] { files.flip(number, row: 1) }
        await #expect(throws: TransferFailure.self) { try await files.rebuildsExactly(0) }
    }

    @Test func aDecodedShardMatchesOnlyItsOwnCID() async throws {
        let files = try await MemoryFragments(seed: 1)
        var other = files.sources.shard
        other.cid = files.sources.candidates[0].fragment
        let checks = [ShardContentCheck(files.sources.shard), ShardContentCheck(other)]
        for try await piece in DecodedShard(rows: files.rows(without: 0)) {
            for check in checks { try piece.withUnsafeReadableBytes { try check.feed($0) } }
        }
        try checks[0].finish()
        #expect(throws: (any Error).self) { try checks[1].finish() }
    }
}
