import EditService
import Multiformats
import Pinset
import Testing

struct WriteRoutesTests {
    private let start = ContinuousClock.now
    private let draft = DraftID(dataset: DatasetID(rawValue: 7), name: "s3")
    private let peers: [PeerID]

    init() throws {
        peers = try (1...3).map { try PeerID(publicKey: [UInt8](repeating: $0, count: 32)) }
    }

    @Test func aDraftStaysContendedUntilItsWritesPause() {
        var routes = WriteRoutes()
        var found = [routes.isContended(draft, at: start)]
        routes.noteConflict(in: draft, at: start)
        found += [4, 8, 14, 15].map { routes.isContended(draft, at: start + .seconds($0)) }
        #expect(found == [false, true, true, false, false])
    }

    @Test func theLossOfAnotherPeerDoesNotMoveADraft() {
        var targets: Set<PeerID?> = []
        for number in 1...30 {
            let draft = DraftID(dataset: DatasetID(rawValue: number), name: "s3")
            let target = WriteRoutes.target(for: draft, among: peers)
            let lost = peers.first { $0 != target }
            #expect(
                WriteRoutes.target(for: draft, among: peers.reversed().filter { $0 != lost })
                    == target)
            targets.insert(target)
        }
        #expect(targets.count == peers.count)
    }

    @Test func writesAvoidAPeerThatStallsOrHasFailed() {
        var routes = WriteRoutes()
        var found = [0, 1, 6].map { routes.begin(sendingTo: peers[0], at: start + .seconds($0)) }
        for _ in 0..<2 {
            routes.end(sendingTo: peers[0], hasFailed: true, at: start + .seconds(30))
        }
        found += [31, 59, 61].map { routes.begin(sendingTo: peers[0], at: start + .seconds($0)) }
        #expect(found == [true, true, false, false, false, true])
    }
}
