import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Copies that their peers have found damaged or gone.
struct DamagedCopyTests {
    /// One shard on "a" and "b", whose copy is damaged; "c" has none.
    private func cluster(_ names: [String] = ["a", "b", "c"]) -> TestCluster {
        var cluster = TestCluster(joining: names)
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.damage("s", on: "b")
        return cluster
    }

    @Test func aDamagedCopyIsMadeAgainWhereItIsOrElsewhere() {
        let cluster = cluster()
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["b", "c"])
    }

    @Test func whoseCopyIsDamagedMakesNoCopiesOfIt() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.damage("s", on: "a")
        #expect(cluster.namesToCopy(["s"]) == ["b": ["s"]])
    }

    @Test func aNewFileInItsPlaceIsGood() {
        var cluster = cluster()
        cluster.repair("s", on: "b")
        #expect(cluster.goodHolders(of: "s") == ["a", "b"])
        #expect(cluster.state.holdings(of: Names.peer("b")).drops == [])
        #expect(cluster.state.checkInvariants() == [])
    }

    /// The file that was signed for may be the one that is damaged.
    @Test func aReceiptFromBeforeTheDamageIsRefused() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.reserve("s", on: "b")
        let shard = TestCluster.shard("s")
        let early = cluster.receipts([Names.peer("b")], of: shard)
        cluster.damage("s", on: "b")
        let outcome = cluster.run(
            .sealShard(Names.upload("copy of s"), number: 0, shard, receipts: early))
        guard case .refused(.receiptOutdated) = outcome else {
            Issue.record("\(outcome)")
            return
        }
        #expect(cluster.goodHolders(of: "s") == ["a"])
    }

    @Test func aReportOfAFileThatWasReplacedSinceChangesNothing() {
        var cluster = cluster()
        cluster.repair("s", on: "b")
        cluster.run(.markDamaged(Names.peer("b"), shard: Names.cid("s"), generation: 0))
        #expect(cluster.goodHolders(of: "s") == ["a", "b"])
    }

    @Test func aCopyThatIsReadWholeCountsAgain() {
        var cluster = cluster()
        cluster.run(.markWhole(Names.peer("b"), shard: Names.cid("s"), generation: 0))
        #expect(cluster.goodHolders(of: "s") == ["a", "b"])
        #expect(cluster.namesToCopy(["s"]) == [:])
    }

    @Test func anUploadDoesNotCompleteOnDamagedCopies() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.fill("root", ["s"], on: ["a", "b"])
        cluster.damage("s", on: "b")
        let outcome = cluster.run(
            .commitUpload(Names.upload("root"), TestCluster.commit("root", ["s"])))
        #expect(outcome == .refused(.tooFewCopies(number: 0, found: 1, required: 2)))
    }

    @Test func aPeerWithTheLastGoodCopyIsNotSpare() {
        let cluster = cluster(["a", "b"])
        #expect(cluster.state.roots(lostWithout: [Names.peer("a")]) == [Names.cid("root")])
        #expect(cluster.state.roots(unreadableWithout: Names.peer("a")) == [Names.cid("root")])
        #expect(cluster.state.roots(lostWithout: [Names.peer("b")]) == [])
    }

    // MARK: Without a whole copy

    @Test func theFirstHolderThatIsUpMakesAWholeCopyWhereThereIsNone() {
        var cluster = cluster()
        #expect(cluster.menders == [])
        cluster.damage("s", on: "a")
        #expect(cluster.menders == ["a"])
        cluster.goDown("a")
        #expect(cluster.menders == ["b"])
        cluster.repair("s", on: "b")
        #expect(cluster.menders == [])
    }

    @Test func aCopyOnAPeerThatIsLostIsNoneToWaitFor() {
        var cluster = cluster()
        cluster.goDown("a")
        let missing = [cluster.state.shardsToMend(by: Names.peer("b"), skipping: [], limit: 10)]
        #expect(missing == [[]])
        let lost = cluster.state.shardsToMend(
            by: Names.peer("b"), lost: [Names.peer("a")], skipping: [], limit: 10)
        #expect(lost.map(\.description.cid) == [Names.cid("s")])
    }

    /// Whoever has a file that the state does not list may have the last one.
    @Test func aShardLacksAGoodCopyWhileNobodyWhoIsUpHasOne() {
        var cluster = cluster()
        #expect(!cluster.state.lacksGoodCopy(Names.cid("s")))
        #expect(!cluster.state.lacksGoodCopy(Names.cid("unknown")))
        cluster.goDown("a")
        #expect(cluster.state.lacksGoodCopy(Names.cid("s")))
        #expect(!cluster.state.lacksGoodCopy(Names.cid("s"), lost: []))
        #expect(cluster.state.lacksGoodCopy(Names.cid("s"), lost: [Names.peer("a")]))
    }

    @Test func aFileThatIsNotListedMayHaveToCountWhileItsShardWantsCopies() {
        var cluster = cluster()
        func isLacked(on peer: String, of shard: String = "s", lost: Set<PeerID>? = nil) -> Bool {
            cluster.state.lacksCopy(of: Names.cid(shard), on: Names.peer(peer), lost: lost)
        }
        #expect(isLacked(on: "c") && isLacked(on: "b"))
        #expect(!isLacked(on: "a"), "it has one that is listed")
        #expect(!isLacked(on: "c", of: "unknown"))
        let found = cluster.state.shardsToTakeBack(
            [Names.cid("s")], on: Names.peer("c"), lost: [], limit: 10)
        #expect(found.map(\.description.cid) == [Names.cid("s")])
        cluster.repair("s", on: "b")
        #expect(!isLacked(on: "c"))
        cluster.goDown("b")
        #expect(isLacked(on: "c") && !isLacked(on: "c", lost: []))
    }

    @Test func anotherHolderMakesItWhenTheFirstOneHasNotInTime() {
        var cluster = cluster()
        cluster.damage("s", on: "a")
        let overdue = cluster.state.shardsToMend(
            by: Names.peer("b"), overdue: [Names.cid("s")], skipping: [], limit: 10)
        #expect(overdue.map(\.description.cid) == [Names.cid("s")])
        #expect(cluster.placesInLine(for: "s") == ["b": 1])
    }

    // MARK: Giving up what is damaged

    @Test func itIsKeptWhileAnotherCopyIsToBeMade() {
        #expect(cluster().namesToDrop() == [:])
    }

    @Test func itGoesOnceThereAreEnoughCopies() {
        var cluster = cluster()
        cluster.repair("s", on: "c")
        #expect(cluster.namesToDrop() == ["a": ["b"]])
        cluster.drop("s", on: "b")
        #expect(cluster.holders(of: "s") == ["a", "c"])
        #expect(cluster.state.holdings(of: Names.peer("b")).drops.map(\.shard) == [Names.cid("s")])
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test func itGoesWhereItTakesTheRoomOfTheNextOne() {
        var cluster = TestCluster(joining: ["a"])
        cluster.join(["b"], capacity: 150)
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.damage("s", on: "b")
        #expect(cluster.namesToCopy(["s"]) == [:])
        #expect(cluster.namesToDrop() == ["a": ["b"]])
        cluster.drop("s", on: "b")
        cluster.confirmAllDrops()
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
    }

    @Test func itStaysOnAPeerThatIsAway() {
        var cluster = cluster(["a", "b"])
        cluster.goDown("b")
        #expect(cluster.namesToDrop(lost: ["b"]) == [:])
    }

    @Test func theLastOneStays() {
        var cluster = cluster()
        cluster.damage("s", on: "a")
        #expect(cluster.namesToDrop() == [:])
        for name in ["a", "b"] {
            guard case .refused = cluster.drop("s", on: name) else {
                Issue.record("the copy on \(name) is given up")
                continue
            }
        }
        #expect(cluster.holders(of: "s") == ["a", "b"])
    }
}

extension TestCluster {
    fileprivate mutating func damage(_ shard: String, on name: String) {
        let copy = state.shard(Names.cid(shard))?.copy(on: Names.peer(name))
        run(
            .markDamaged(
                Names.peer(name), shard: Names.cid(shard), generation: copy?.generation ?? -1))
    }

    @discardableResult
    fileprivate mutating func drop(_ shard: String, on name: String) -> Outcome {
        let copy = state.shard(Names.cid(shard))?.copy(on: Names.peer(name))
        return run(
            .dropDamaged(
                Names.peer(name), shard: Names.cid(shard), generation: copy?.generation ?? -1))
    }

    fileprivate func goodHolders(of shard: String) -> [String] {
        holders(of: shard).filter {
            state.shard(Names.cid(shard))?.hasGoodCopy(on: Names.peer($0)) == true
        }
    }

    /// Members that are to make a whole copy of a shard without one.
    fileprivate var menders: [String] {
        state.members.filter {
            !state.shardsToMend(by: $0.peer, skipping: [], limit: 100).isEmpty
        }.map(\.name)
    }

    /// Whose damaged copies each member is to give up.
    fileprivate func namesToDrop(lost: [String] = []) -> [String: [String]] {
        var names: [String: [String]] = [:]
        for member in state.members {
            let found = state.damagedCopies(
                toDropBy: member.peer, lost: Set(lost.map(Names.peer)), limit: 100)
            if !found.isEmpty {
                names[member.name] = found.compactMap { state.peer($0.peer)?.name }
            }
        }
        return names
    }
}
