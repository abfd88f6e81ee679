import AsyncSupport
import Pinset
import Testing

@testable import EditService

@Suite(.serialized) struct DraftQueueTests {
    private let address = StandalonePeer.address()

    @Test func aPauseEndsWhenAllClientsOfTheBatchAreBack() async throws {
        try await StandalonePeer.run { peer in
            var queue = DraftQueue()
            let batch = try takeBatch(of: 3, from: &queue, peer)
            _ = queue.append(try entry(peer), to: address)
            let pause = queue.pause(address, after: batch)
            for _ in batch {
                #expect(pause?.isDone == false)
                _ = queue.append(try entry(peer), to: address)
            }
            let next = queue.takeBatch(of: address)
            #expect(pause?.isDone == true && next?.count == 4)
        }
    }

    @Test func aRequestThatCannotJoinTheBatchNeverWaits() async throws {
        try await StandalonePeer.run { peer in
            var queue = DraftQueue()
            let batch = try takeBatch(of: 3, from: &queue, peer)
            let pause = queue.pause(address, after: batch)
            _ = queue.append(try entry(peer, quotaByteCount: 1), to: address)
            let second = queue.pause(address, after: batch)
            #expect(pause?.isDone == true && second == nil)
        }
    }

    private func entry(_ peer: StandalonePeer, quotaByteCount: Int? = nil) throws
        -> DraftQueue.Entry
    {
        var destination = try peer.destination()
        destination.quotaByteCount = quotaByteCount
        return DraftQueue.Entry(
            request: try StandalonePeer.request(putting: "x", at: "a"), destination: destination)
    }

    private func takeBatch(of count: Int, from queue: inout DraftQueue, _ peer: StandalonePeer)
        throws -> [DraftQueue.Entry]
    {
        for _ in 0..<count { _ = queue.append(try entry(peer), to: address) }
        return queue.takeBatch(of: address) ?? []
    }
}
