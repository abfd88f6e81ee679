import ErasureCoding
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Testing

@testable import ShardReading

struct RangeReadingTests {
    private let files: [StoredFile]

    init() throws {
        files = try (UInt8(0)..<6).map { number in
            let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, [number])
            return StoredFile(
                peer: try PeerID(publicKey: Array(repeating: number, count: 32)),
                copy: ShardCopyID(shard: cid, generation: Int(number)))
        }
    }

    @Test func onlyNearbyRangesOfOneFileShareARun() {
        let spans: [(Int, Range<Int>)] = [
            (0, 140..<200), (1, 100..<150), (0, 0..<100), (0, 9000..<9100), (0, 10..<20),
        ]
        let coalesced = CoalescedRanges(spans.map { FileRange(file: files[$0.0], range: $0.1) })
        let expected: [Range<Int>] = [0..<200, 100..<150, 0..<200, 9000..<9100, 0..<200]
        #expect(coalesced.runs.count == 3)
        #expect(coalesced.runNumbers.map { coalesced.runs[$0].range } == expected)
    }

    @Test func sectionHeadsDoNotSplitARunOfTwoMebibytes() {
        let starts = (0..<4).map { $0 * ((1 << 20) + 39) }
        let ranges = starts.map { FileRange(file: files[0], range: $0..<$0 + (1 << 20)) }
        #expect(CoalescedRanges(ranges).runNumbers == [0, 0, 1, 1])
    }

    @Test func aDegradedReadFetchesOnlyTheBytesItDecodes() throws {
        let layout = FragmentLayout(
            dataCount: 2, parityCount: 1, shardByteCount: 4 << 20, format: .xxh3Cells)
        let route = ShardRoute.fragments(layout, [0: files[0], 2: files[2]])
        let parts = try #require(route.parts(of: 300_000..<300_100))
        #expect(parts.map(\.file) == [files[0], files[2]])
        #expect(parts.allSatisfy { $0.range.count == 100 })
        let tooFew = ShardRoute.fragments(layout, [0: files[0]])
        #expect(tooFew.parts(of: 200..<300)?.count == 1)
        #expect(tooFew.parts(of: 300_000..<300_100) == nil)
    }

    @Test(arguments: FragmentFormat.allCases)
    func oneAssemblerJoinsAndDecodesRangesFromAnyFragments(format: FragmentFormat) throws {
        var shard = ByteBuffer(bytes: 0...250)
        while shard.readableBytes < 2 << 20 { shard.writeImmutableBuffer(shard) }
        var encoder = FragmentEncoder(
            try ErasureCodec(dataCount: 2, parityCount: 6), format: format)
        let encoded = encoder.append(try #require(shard.getSlice(at: 0, length: 2 << 20)))
            .map { $0.encode() }
        let stored = (0..<files.count).map { number in
            var file = ByteBuffer(repeating: 0, count: FragmentLayout.headerByteCount)
            for block in encoded.flatMap({ $0[number] }) {
                file.writeImmutableBuffer(block.head)
                file.writeImmutableBuffer(block.body)
            }
            return file
        }
        let ranges: [Range<Int>] = [
            200..<900_000, 5000..<6000, 262_143..<262_145, 300_000..<300_100,
            2_000_000..<3_000_000, 3_000_000..<3_000_100,
        ]
        let expected = ranges.map {
            ByteBuffer(shard.readableBytesView[$0.clamped(to: 0..<2 << 20)])
        }
        let assembler = RangeAssembler()
        for numbers in [[0, 1], [0, 2], [0, 3], [1, 2], [4, 5], [0, 2]] {
            let route = ShardRoute.fragments(
                encoder.layout, Dictionary(uniqueKeysWithValues: numbers.map { ($0, files[$0]) }))
            let inputs = try ranges.map { range in
                let parts = try #require(route.parts(of: range)).map {
                    ByteBuffer(stored[$0.file.copy.generation].readableBytesView[$0.range])
                }
                return RangeAssembler.Input(range: range, route: route, parts: parts)
            }
            #expect(try assembler.assemble(inputs) == expected)
        }
    }

    @Test(arguments: 0..<5, 0..<5)
    func theSearchIsolatesAnyTwoCorruptFragments(first: Int, second: Int) {
        let corrupt: Set<StoredFile> = [files[first], files[second]]
        var search = SuspectSearch()
        while let excluded = search.next() {
            let used = Set(files.filter { !excluded.contains($0) }.prefix(4))
            guard used.count == 4 else { continue }
            if used.isDisjoint(with: corrupt) {
                #expect(excluded.isSubset(of: corrupt))
                return
            }
            search.suspect(used)
        }
        Issue.record("no attempt avoided the corrupt fragments")
    }

    @Test func requestsRoundTripAndMalformedOnesAreRejected() throws {
        let copy = files[3].copy
        let requests: [PeerReadRequest] = [
            .ranges([.init(copy: copy, range: 110..<70_000)]), .inspect(copy),
            .search(copy.shard, minimumIndex: LogIndex(rawValue: 300)),
            .ranges([.init(copy: copy, range: 0..<9)], disk: files[1].peer),
            .inspect(copy, disk: files[2].peer),
            .audit(copy.shard, minimumIndex: LogIndex(rawValue: 300)),
        ]
        for request in requests {
            var bytes = request.encoded
            #expect(try PeerReadRequest(decoding: bytes) == request)
            bytes.moveWriterIndex(to: bytes.writerIndex - 1)
            #expect(throws: InvalidReadMessage.self) { try PeerReadRequest(decoding: bytes) }
        }
        let large = PeerReadRequest.ranges([.init(copy: copy, range: 0..<9_000_000)])
        #expect(throws: InvalidReadMessage.self) { try PeerReadRequest(decoding: large.encoded) }
    }

    @Test func aFailureNamesThePeerOfEachDisk() {
        let (peer, other) = (files[0].peer, files[5].peer)
        let disks = [files[1].peer, files[2].peer]
        let failure = ReadFailure(
            unreachable: Set(disks + [other]), owners: DiskOwners(of: disks, on: peer))
        #expect(
            "\(failure.error(for: files[0].copy.shard))".hasSuffix(
                "unreachable servers: \(peer) (disks \(disks[0]), \(disks[1])), \(other)"))
    }

    @Test func aFullBudgetRefusesReadAheadAndSurvivesCancelledWaiters() async throws {
        let budget = ReadBudget(limit: 3_000_000, readAheadLimit: 1_000_000)
        var held = [try await budget.reserve(2_000_000)]
        #expect(budget.reserveAhead(1) == nil)
        let cancelled = Task { try await budget.reserve(2_000_000).byteCount }
        cancelled.cancel()
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        let waiting = Task { try await budget.reserve(2_000_000).byteCount }
        #expect(budget.usedByteCount == held[0].byteCount)
        held.removeAll()
        #expect(try await waiting.value == 2_000_000)
    }
}
