import ShardPlanner
import Testing

@testable import ClusterCore

struct SpoolTests {
    private let spool = Spool()

    private func name(_ number: Int) -> Spool.Name {
        Spool.Name(upload: UploadID.random(), number: number)
    }

    /// Takes space on a disk with room for 100 bytes.
    @discardableResult
    private func take(
        _ byteCount: Int, upTo wanted: Int = 0, isOptional: Bool = false, for name: Spool.Name,
        beside written: [Spool.Name: Int] = [:], free: Int = 100
    ) throws -> Int {
        let request = Spool.Request(
            neededByteCount: byteCount, wantedByteCount: wanted, isOptional: isOptional)
        return try spool.raise(name, for: request, beside: written, within: free)
    }

    @Test func aGuessTakesLittleOfTheSpace() throws {
        #expect(try take(4, upTo: 10, for: name(0)) == 10)
        #expect(try take(4, upTo: 1000, for: name(1)) == 4 + 90 / 8)
    }

    @Test func aShardThatCanEndLeavesSpaceForOthers() throws {
        let shard = name(0)
        #expect(try take(30, upTo: 1000, isOptional: true, for: shard) == 33)
        #expect(throws: SpoolFull.self) { try take(34, isOptional: true, for: shard) }
        #expect(try take(34, for: shard) == 34)
    }

    @Test func whatFitsAloneButNotTogetherIsRefusedTheSecondTime() throws {
        let first = name(0)
        try take(60, for: first)
        #expect(throws: SpoolFull.self) { try take(60, for: name(1)) }
        #expect(spool.waitingByteCount(beside: [:]) == 60)
        spool.remove([first])
        try take(60, for: name(1))
    }

    @Test func writtenBytesWaitForNoSpace() throws {
        let (one, other) = (name(0), name(1))
        try take(90, for: one)
        try take(60, for: other, beside: [one: 50])
        #expect(spool.waitingByteCount(beside: [one: 95, other: 20, name(2): 70]) == 40)
        spool.lower(other, to: 30)
        #expect(spool.waitingByteCount(beside: [one: 95, other: 20]) == 10)
    }

    @Test func aRefusedRaiseLeavesWhatThereWas() throws {
        let shard = name(0)
        try take(60, for: shard)
        #expect(throws: SpoolFull.self) { try take(101, for: shard) }
        #expect(spool.waitingByteCount(beside: [:]) == 60)
    }

    @Test func growingShardsAreRefusedOneAtATime() throws {
        let (first, second, start) = (name(0), name(0), ContinuousClock.now)
        try take(50, for: first)
        try take(50, for: second)
        #expect(spool.refuses(first, at: start))
        #expect(!spool.refuses(second, at: start))
        // A client's retry does not prolong the wait of the others.
        #expect(spool.refuses(first, at: start + Spool.releaseTime / 2))
        #expect(spool.refuses(second, at: start + Spool.releaseTime))
    }

    @Test func aRefusalThatFreesNothingDelaysNoOther() {
        let now = ContinuousClock.now
        #expect(spool.refuses(name(0), at: now))
        #expect(spool.refuses(name(0), at: now))
    }

    @Test func aResumedUploadKeepsItsSpaceOnAFullDisk() throws {
        let shard = name(0)
        try take(60, for: shard)
        #expect(try take(60, for: shard, free: 0) == 60)
        #expect(spool.waitingByteCount(beside: [:]) == 60)
    }
}
