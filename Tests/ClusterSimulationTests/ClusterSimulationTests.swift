import Testing

@testable import ClusterSimulation

/// A few seeds; `Scripts/test` runs many more of them, and all mistakes, in a release build.
struct ClusterSimulationTests {
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func allThatWasPromisedHoldsWhilePeersDiskAndNetworkFail(seed: UInt64) {
        let run = Run(seed: seed)
        #expect(run.finding == nil)
        #expect(run.counts[.crash] > 0 && run.counts[.commit] > 0)
        // One voter, then two more.
        #expect(run.counts[.election] > 0 && run.counts[.voterStep] >= 4)
    }

    @Test(arguments: [167, 174, 183, 326] as [UInt64])
    func seedsThatFoundBugsPass(seed: UInt64) {
        #expect(Run(seed: seed).finding == nil)
    }

    @Test(arguments: [6, 8] as [UInt64])
    func invariantsHoldWhileDisksFail(seed: UInt64) {
        let run = Run(seed: seed)
        #expect(run.finding == nil)
        #expect(run.counts[.offlineDisk] > 0 && run.counts[.commit] > 0)
    }

    @Test(arguments: [4, 7] as [UInt64])
    func dataIsProtectedByDefaultWhileTheClusterGrows(seed: UInt64) {
        let run = Run(seed: seed, mode: .automatic)
        #expect(run.finding == nil)
        #expect(run.counts[.protectedFromDisk] > 0 && run.counts[.grownShard] > 0)
    }

    @Test func aDefaultOfOneReplicaIsCaught() throws {
        let caught = try #require(Run.firstCatch(of: .staysAtVersion9, limit: 5))
        #expect(caught.finding.contains("with 1 replica does not survive the loss of"))
    }

    @Test func aMissingFenceIsCaught() {
        #expect(
            Run.firstCatch(of: .skipsFence, limit: 10)?.finding.contains("continued it") == true)
    }

    @Test func twoRunsOfOneSeedAreTheSame() {
        let (first, second) = (Run(seed: 7), Run(seed: 7))
        #expect(first.trace == second.trace)
        #expect(first.trace != Run(seed: 8).trace)
    }

    @Test(arguments: [
        Mistake.receiptBeforeSync, .appliesTwice, .confirmsBeforeSync,
        .commitsBeforeRecord, .writesBeyondReservation, .answersBeforeCommit,
    ])
    func aMistakeIsCaught(_ mistake: Mistake) {
        #expect(Run.firstCatch(of: mistake, limit: 3) != nil, "\(mistake.explanation)")
    }
}
