import ShardPlanner
import Testing

@testable import ClusterCore

struct SpoolTests {
    private struct Full: Error, Equatable {
        var waitingByteCount: Int
    }

    private let spool = Spool()

    private func name(_ number: Int) -> Spool.Name {
        Spool.Name(upload: UploadID.random(), number: number)
    }

    /// Takes space on a disk with room for 100 bytes.
    private func take(
        _ byteCount: Int, for name: Spool.Name, beside written: [Spool.Name: Int] = [:]
    ) throws {
        try spool.raise(name, to: byteCount, beside: written) { waiting in
            if waiting > 100 { throw Full(waitingByteCount: waiting) }
        }
    }

    @Test func whatFitsAloneButNotTogetherIsRefusedTheSecondTime() throws {
        let first = name(0)
        try take(60, for: first)
        #expect(throws: Full(waitingByteCount: 120)) { try take(60, for: name(1)) }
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
        #expect(throws: Full.self) {
            try spool.raise(shard, to: 101, beside: [:]) { _ in throw Full(waitingByteCount: 101) }
        }
        #expect(spool.waitingByteCount(beside: [:]) == 60)
    }

    @Test func aResumedUploadKeepsItsSpaceOnAFullDisk() throws {
        let shard = name(0)
        try take(60, for: shard)
        try spool.raise(shard, to: 60, beside: [:]) { throw Full(waitingByteCount: $0) }
        #expect(spool.waitingByteCount(beside: [:]) == 60)
    }
}
