import Multiformats
import PosixIO
import Testing

@testable import ShardReading

struct ReadAheadTests {
    private let budget = ReadBudget(MemoryBudget(byteCount: 256 << 20))

    private var fastWindow: ReadWindow {
        var window = ReadWindow(limit: budget.windowLimit)
        window.didSend(4 << 20, waiting: .zero, sending: .milliseconds(1))
        return window
    }

    @Test func sixteenDownloadsEachGetAFullBatch() {
        var shares = (0..<16).map { _ in budget.addDownload() }
        let size = fastWindow.batchByteCount(allowance: budget.shareByteCount, stripeWidth: 4)
        #expect(size == 4 << 20)
        let batches = shares.compactMap { _ in budget.reserveAhead(size + (32 << 10)) }
        #expect(batches.count == 16)
        shares.removeLast(15)
        #expect(budget.shareByteCount >= budget.windowLimit)
        withExtendedLifetime(shares) {}
    }

    @Test(arguments: [(256, 48), (128, 24), (1024, 192), (4096, 256)])
    func aFastClientsWindowGrowsWithTheBudget(mebibytes: Int, expected: Int) {
        let budget = ReadBudget(MemoryBudget(byteCount: mebibytes << 20))
        var window = ReadWindow(limit: budget.windowLimit)
        for _ in 0..<6 { window.didSend(4 << 20, waiting: .zero, sending: .milliseconds(1)) }
        #expect(window.byteCount == expected << 20)
    }

    @Test func theWindowShrinksForASlowClientButNotForASlowSource() {
        var window = ReadWindow(limit: 48 << 20)
        window.didSend(4 << 20, waiting: .seconds(1), sending: .seconds(1))
        #expect(window.byteCount == 16 << 20)
        window.didSend(4 << 20, waiting: .milliseconds(1), sending: .seconds(1))
        #expect(window.byteCount == 1 << 20)
        window.didSend(1 << 20, waiting: .zero, sending: .seconds(60))
        #expect(window.byteCount == ReadWindow.smallestBatchByteCount)
    }

    @Test(arguments: [
        (48 << 20, 1, 4096), (48 << 20, 4, 8192), (48 << 20, 8, 16384), (9 << 20, 8, 8192),
        (3 << 20, 4, 2048), (1, 1, 256),
    ])
    func batchesFitTheAllowance(allowance: Int, stripeWidth: Int, kibibytes: Int) {
        let size = fastWindow.batchByteCount(allowance: allowance, stripeWidth: stripeWidth)
        #expect(size == kibibytes << 10)
    }

    @Test func aHolderIsOverdueLaterIfItHasMoreToSend() async throws {
        let (latencies, peer) = (PeerLatencies(), try PeerID(publicKey: Array(0..<32)))
        let start = ContinuousClock.now
        try await latencies.measure(peer, on: peer, byteCount: 8 << 20) {
            #expect(latencies.slowPeers(at: start + .milliseconds(600)).isEmpty)
            #expect(latencies.slowPeers(at: .now + .seconds(1)) == [peer])
        }
        let idle = PeerLatencies()
        try await idle.measure(peer, on: peer, byteCount: 4096) {
            #expect(idle.slowPeers(at: .now + .milliseconds(250)) == [peer])
        }
    }

    @Test(arguments: [25, 50])
    func aClientOnALimitedLinkHasSeveralSmallBatchesInFlight(megabytesPerSecond: Int) {
        var window = ReadWindow(limit: 48 << 20)
        for number in 0..<40 {
            let size = window.batchByteCount(allowance: window.byteCount, stripeWidth: 8)
            #expect(size == 2 << 20 && (number < 2 || window.byteCount >= 2 * size))
            // The socket's buffer makes the batches take unequal times.
            let share = number.isMultiple(of: 2) ? 1.6 : 0.4
            let seconds = share * Double(size) / Double(megabytesPerSecond) / 1e6
            window.didSend(size, waiting: .zero, sending: .seconds(seconds))
        }
    }

    @Test func concurrentDownloadsKeepTheirLargeBatches() {
        let window = ReadWindow(limit: 48 << 20)
        let size = window.batchByteCount(allowance: 8 << 20, stripeWidth: 8, downloadCount: 4)
        #expect(size == 8 << 20)
    }

    @Test func holdersThatShareAFullLinkAreNotOverdue() throws {
        let (latencies, start) = (PeerLatencies(), ContinuousClock.now)
        let peers = try (0..<8).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
        let requests = peers.map { latencies.begin($0, on: $0, byteCount: 2 << 20, at: start) }
        // 16 MiB take 0.7 s at 200 Mbit/s.
        let end = start + .milliseconds(700)
        #expect(latencies.slowPeers(at: end).isEmpty)
        for request in requests.dropLast() { latencies.complete(request, at: end) }
        #expect(latencies.slowPeers(at: end + .milliseconds(100)).isEmpty)
        #expect(latencies.slowPeers(at: end + .seconds(3)) == [peers[7]])
    }

    @Test func aStalledStreamYieldsItsBatchesOnlyWhenAnotherReaderNeedsMemory() throws {
        let (readAhead, cids) = try startedBatches()
        readAhead.beginSending()
        for _ in 0..<3 { #expect(readAhead.checkForStall()) }
        #expect(budget.downloadCount == 0)
        #expect(budget.usedByteCount == 60 << 20)

        #expect(budget.reserveAhead(20 << 20) == nil)
        #expect(!readAhead.checkForStall())
        #expect(budget.usedByteCount == 0)
        #expect(readAhead.endSending().map(\.cid) == cids)
    }

    @Test func aStreamThatWaitsForDataKeepsItsBatches() throws {
        let (readAhead, cids) = try startedBatches()
        #expect(budget.reserveAhead(20 << 20) == nil)
        for _ in 0..<3 { #expect(readAhead.checkForStall()) }
        #expect(readAhead.count == cids.count)
        #expect(budget.downloadCount == 1)
    }

    private func startedBatches() throws -> (ReadAhead, [CID]) {
        let readAhead = ReadAhead(budget: budget)
        readAhead.claimShare()
        let cids = try (UInt8(0)..<3).map {
            try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, [$0])
        }
        for cid in cids {
            let blocks = [PlannedBlock(cid: cid)]
            let memory = try #require(budget.reserveAhead(20 << 20))
            readAhead.append(
                ReadAhead.Batch(blocks: blocks, task: Task { blocks }, ticket: nil, memory: memory))
        }
        return (readAhead, cids)
    }
}
