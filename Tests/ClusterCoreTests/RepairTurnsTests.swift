import Multiformats
import Pinset
import Testing

@testable import ClusterCore

struct RepairTurnsTests {
    private let files: [CID]
    private let peers: [PeerID]
    private var turns = RepairTurns()

    init() throws {
        files = try ["bafkqaaa", "bafkqaalb", "bafkqaalc"].map { try CID($0) }
        peers = try (1...4).map { try PeerID(publicKey: [UInt8](repeating: $0, count: 32)) }
    }

    /// - Parameter lines: The peers in line for each file; peer 0 is the local one.
    private mutating func overdue(
        _ lines: [Int: [Int]], preferredCount: Int? = nil, started: [Int] = [], at seconds: Int
    ) -> [Int] {
        let lines = lines.map { file, line in
            RepairLine(
                file: files[file], holders: line.map { peers[$0] }, preferredCount: preferredCount)
        }
        let found = turns.overdue(
            lines, for: [peers[0]], started: Set(started.map { files[$0] }), at: .seconds(seconds),
            turn: .seconds(10))
        return files.indices.filter { found[peers[0]]?.contains(files[$0]) == true }
    }

    @Test mutating func aShardIsOverdueOnceAllBeforeHaveHadTheirTurn() {
        let (one, both) = ([1: [2, 3, 0]], [0: [1, 0], 1: [2, 3, 0]])
        #expect(overdue(both, at: 100) == [])
        #expect(overdue(both, at: 109) == [])
        #expect(overdue(both, at: 110) == [0])
        #expect(overdue(both, at: 120) == [0, 1])
        // It got its copy, and lacks one again.
        #expect(overdue(one, at: 121) == [1])
        #expect(overdue(both, at: 122) == [1])
        #expect(overdue(both, at: 132) == [0, 1])
    }

    @Test mutating func aLateHolderGetsNoNewTurnUntilItHasCaughtUp() {
        #expect(overdue([0: [1, 0]], at: 0) == [])
        #expect(overdue([0: [1, 0]], at: 10) == [0])
        #expect(overdue([1: [1, 0], 2: [1, 0]], started: [2], at: 11) == [1])
        #expect(overdue([:], at: 12) == [])
        #expect(overdue([0: [1, 0]], at: 13) == [])
    }

    @Test mutating func aWorsePlaceWaitsForAllTurns() {
        let lines = [0: [1, 2, 0], 1: [2, 1, 0]]
        #expect(overdue(lines, preferredCount: 2, at: 0) == [])
        #expect(overdue(lines, preferredCount: 2, at: 10) == [])
        #expect(overdue(lines, preferredCount: 3, at: 10) == [0, 1])
    }
}
