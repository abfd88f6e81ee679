import CSHA256
import Multiformats
import Testing

@testable import Hashing

/// The schedule for 16 lanes, whatever processor runs the tests. No pass is run.
struct HashQueueTests {
    private let start = ContinuousClock.now
    private var queue = HashQueue(features: INGESTD_SHA256_AVX512)

    @Test mutating func requestsWaitUntilTheyFillTheLanesTogether() {
        for _ in 0..<7 { add(blockCount: 2) }
        #expect(takePass(after: .milliseconds(499)) == nil)
        add(blockCount: 10)
        #expect(takePass() == 16)
        #expect(takePass() == nil)
        #expect(takePass(after: HashQueue.idleDelay) == 8)
        #expect(queue.nextPassTime(at: start) == nil)
    }

    @Test mutating func withSHAExtensionsRequestsWaitOnlyBriefly() {
        queue = HashQueue(features: INGESTD_SHA256_AVX512 | INGESTD_SHA256_SHA_NI)
        add(blockCount: 2)
        #expect(takePass() == nil)
        #expect(takePass(after: HashQueue.shortIdleDelay) == 2)
    }

    @Test mutating func aLoneBlockThatIsAwaitedGoesFirstWithoutDelay() {
        _ = queue.open(isBulk: true, at: start)
        add(blockCount: 2)
        let lone = add(blockCount: 1)
        queue.hurry(lone, at: start)
        let pass = queue.takePass(at: start)
        #expect(pass?.entries.map(\.request.ticket) == [lone])
    }

    @Test mutating func aBulkTransferWaitsBrieflyAndOnlyForAnnouncedBlocks() {
        let others = (0..<20).map { _ in queue.open(isBulk: true, at: start) }
        queue.hurry(add(blockCount: 8, isBulk: true), at: start)
        #expect(queue.nextPassTime(at: start) == start + HashQueue.bulkDelayLimit)
        for ticket in others.dropFirst() { queue.withdraw(ticket) }
        #expect(queue.nextPassTime(at: start) == start + HashQueue.delayPerAnnouncement)
        queue.close(others[0])
        #expect(takePass() == 8)
    }

    @Test mutating func aFrozenTransferDelaysNoOther() {
        _ = queue.open(isBulk: true, at: start - HashQueue.idleDelay)
        queue.hurry(add(blockCount: 8, isBulk: true), at: start)
        #expect(takePass() == 8)
    }

    @Test mutating func anAbandonedRequestIsDueImmediately() {
        queue.close(add(blockCount: 5))
        #expect(takePass() == 5)
    }

    @discardableResult
    private mutating func add(blockCount: Int, isBulk: Bool = false) -> Int {
        let empty = UnsafeRawBufferPointer(start: nil, count: 0)
        let unread = UnsafeRawBufferPointer(start: .init(bitPattern: 4096), count: 1 << 20)
        let messages = [BatchSHA256.Parts](repeating: (empty, unread, empty), count: blockCount)
        let ticket = queue.open(isBulk: isBulk, at: start)
        queue.add(HashRequest(messages, ticket: ticket, arrival: start) { _ in })
        return ticket
    }

    private mutating func takePass(after delay: Duration = .zero) -> Int? {
        queue.takePass(at: start + delay)?.entries.count
    }
}
