import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// What is short of copies, who makes them and who may take them.
struct ShardsToCopyTests {
    @Test func aLostCopyIsMadeAgainByTheLowestHolderAlone() {
        var cluster = TestCluster(joining: ["a", "b", "c", "d"])
        cluster.pin("root", ["s"], on: ["a", "b", "c"])
        cluster.goDown("c")
        #expect(cluster.namesToCopy(["s"], lost: ["c"]) == ["a": ["s"]])
    }

    @Test func theLowestHolderIsTheLowestThatIsUp() {
        var cluster = TestCluster(joining: ["a", "b", "c", "d"])
        cluster.pin("root", ["s"], on: ["a", "b", "c"])
        cluster.goDown("a")
        #expect(cluster.namesToCopy(["s"], lost: ["a"]) == ["b": ["s"]])
    }

    @Test func aLowerHolderThatIsDownButNotLostMakesNoCopies() {
        var cluster = TestCluster(joining: ["a", "b", "c", "d"])
        cluster.pin("root", ["s"], on: ["a", "b", "c"])
        cluster.goDown("a")
        cluster.goDown("c")
        #expect(cluster.namesToCopy(["s"], lost: ["c"]) == ["b": ["s"]])
    }

    @Test func nobodyCopiesAShardWithoutAHolderThatIsUp() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("a")
        cluster.goDown("b")
        #expect(cluster.namesToCopy(["s"], lost: ["a", "b"]) == [:])
    }

    @Test func aPeerThatIsDownButNotLostStillCounts() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        #expect(cluster.namesToCopy(["s"]) == [:])
    }

    @Test func aForgottenPeersCopyIsMadeAgain() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.run(.forgetPeer(Names.peer("b"), acceptingLoss: true))
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
    }

    @Test func aCopyOnADrainingPeerDoesNotCount() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.run(.drainPeer(Names.peer("b")))
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
    }

    @Test func aDrainingPeerCopiesWhatNobodyElseHolds() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a"])
        cluster.run(.drainPeer(Names.peer("a")))
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
    }

    @Test func anUndrainedPeersCopyCountsAgain() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a"])
        cluster.run(.drainPeer(Names.peer("a")))
        cluster.run(.undrainPeer(Names.peer("a")))
        #expect(cluster.namesToCopy(["s"]) == [:])
    }

    @Test func aShardOfAnUploadThatIsUnderWayIsCopied() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.fill("root", ["s"], on: ["a", "b"])
        #expect(cluster.namesToCopy(["s"]) == [:])
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == ["a": ["s"]])
        cluster.run(.abortUpload(Names.upload("root"), reason: "given up"))
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == [:])
    }

    @Test func whereACopyIsMadeSaysNothingOfWhereOthersMayBe() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        let policy = TestCluster.options("root", allowed: ["a", "b"]).policy
        cluster.pin("root", ["s"], on: ["a"], under: policy)
        cluster.reserve("s", on: "c")
        cluster.seal("s", on: "c")
        #expect(cluster.namesForAnotherCopy(of: "s") == ["b"])
    }

    @Test func aRootsShardIsCopiedAlsoWhenAnOpenUploadUsesIt() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.fill("other", ["s"], on: ["a", "b"])
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == ["a": ["s"]])
    }

    @Test func aShardOfAnUnpinnedRootIsNotCopied() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.run(.unpin(Names.cid("root")))
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == [:])
    }

    @Test func aShardThatNeverHadItsMaximumIsCopied() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a", "b"], max: 3)
        cluster.join(["c"], capacity: 10_000)
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
    }

    @Test func aShardWithItsMaximumIsNotCopied() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        #expect(cluster.namesToCopy(["s"]) == [:])
    }

    @Test func onlyTheShardsThatAreShortAreCopied() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root1", ["s"], on: ["a", "b"])
        cluster.pin("root2", ["t"], on: ["a", "c"])
        cluster.goDown("c")
        #expect(cluster.namesToCopy(["s", "t"], lost: ["c"]) == ["a": ["t"]])
    }

    @Test func shardsAreNamedInOrderOfTheirCIDs() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        let names = (0..<20).map { "shard \($0)" }
        cluster.pin("root", names, on: ["a", "b"])
        let found = cluster.state.shardsToCopy(
            from: Names.peer("a"), lost: [Names.peer("b")], limit: 100)
        #expect(found.map(\.description.cid) == names.map(Names.cid).sorted())
    }

    @Test(arguments: [0, 1, 7, 20, 21])
    func noMoreShardsAreNamedThanAskedFor(limit: Int) {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        let names = (0..<20).map { "shard \($0)" }
        cluster.pin("root", names, on: ["a", "b"])
        let found = cluster.state.shardsToCopy(
            from: Names.peer("a"), lost: [Names.peer("b")], limit: limit)
        #expect(found.map(\.description.cid) == Array(names.map(Names.cid).sorted().prefix(limit)))
    }

    @Test(arguments: ["c", "stranger"])
    func aPeerWithoutShardsCopiesNothing(name: String) {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        let found = cluster.state.shardsToCopy(
            from: Names.peer(name), lost: [Names.peer("b")], limit: 10)
        #expect(found.isEmpty)
    }

    @Test func aShardThatNobodyCanTakeIsNotNamed() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == [:])
    }

    @Test func aShardThatIsLeftOutDoesNotCountAgainstTheLimit() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        let names = (0..<20).map { "shard \($0)" }
        cluster.pin("root", names, on: ["a", "b"])
        let sorted = names.map(Names.cid).sorted()
        let found = cluster.state.shardsToCopy(
            from: Names.peer("a"), lost: [Names.peer("b")], skipping: Set(sorted.prefix(3)),
            limit: 2)
        #expect(found.map(\.description.cid) == Array(sorted[3..<5]))
    }

    @Test func whatOthersHaveNotCopiedInTimeIsCopiedByEachFromAnotherPlaceOn() {
        var cluster = TestCluster(joining: ["a", "b", "c", "z"])
        let names = (0..<9).map { "shard \($0)" }
        cluster.pin("root", names, on: ["a", "b", "z"], max: 4)
        let sorted = names.map(Names.cid).sorted()
        func toCopy(_ name: String, overdue: [CID]) -> [CID] {
            cluster.state.shardsToCopy(
                from: Names.peer(name), lost: [], overdue: Set(overdue), limit: 100
            ).map(\.description.cid)
        }
        #expect(toCopy("b", overdue: []) == [])
        #expect(Set(toCopy("b", overdue: Array(sorted[2..<5]))) == Set(sorted[2..<5]))
        let orders = ["b", "z"].map { toCopy($0, overdue: sorted) }
        #expect(orders.allSatisfy { $0.count == 9 } && orders[0].first != orders[1].first)
        #expect(toCopy("c", overdue: sorted) == [], "a peer without copies gives none")
        #expect(toCopy("a", overdue: sorted) == sorted)
    }

    @Test func holdersWaitForThoseBeforeThem() {
        var cluster = TestCluster(joining: ["a", "b", "c", "d"])
        cluster.pin("root1", ["s"], on: ["a", "b", "c"], max: 4)
        cluster.pin("root2", ["t"], on: ["a", "b"])
        #expect(cluster.placesInLine(for: "s") == ["b": 1, "c": 2])
        #expect(cluster.placesInLine(for: "t") == [:], "it has all its copies")
        cluster.goDown("a")
        #expect(cluster.placesInLine(for: "s") == ["c": 1])
    }

    @Test func aShardThatHasItsCopiesByNowIsCopiedToNobody() {
        var cluster = TestCluster(joining: ["a", "b", "c", "d"])
        cluster.pin("root", ["s"], on: ["a", "b"], max: 3)
        #expect(cluster.state.peersForMissingCopy(of: Names.cid("s"), lost: []).count == 2)
        cluster.repair("s", on: "d")
        #expect(cluster.state.peersForMissingCopy(of: Names.cid("s"), lost: []) == [])
    }

    /// As in ipfs-cluster, a factor of -1 means every peer there is.
    @Test func aShardForEverywhereIsCopiedToPeersThatJoinLater() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pinEverywhere("root", "s")
        cluster.join(["c"], capacity: 10_000)
        #expect(cluster.namesToCopy(["s"]) == ["a": ["s"]])
    }

    @Test func aShardForEverywhereIsDoneWhenAllPeersThatCountHaveIt() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pinEverywhere("root", "s")
        cluster.join(["c"], capacity: 10_000)
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        #expect(cluster.holders(of: "s") == ["a", "b", "c"])
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == [:])
    }
}

struct PeersForAnotherCopyTests {
    @Test func aHolderTakesNoSecondCopy() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["c"])
    }

    @Test func aLostHolderTakesNoSecondCopy() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s", lost: ["b"]) == ["c"])
    }

    @Test func aLostPeerTakesNoCopy() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a"])
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s", lost: ["b"]) == ["c"])
    }

    @Test func aPeerThatIsDownTakesNoCopy() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a"])
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s") == ["c"])
    }

    @Test func aDrainingPeerTakesNoCopy() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a"])
        cluster.run(.drainPeer(Names.peer("b")))
        #expect(cluster.namesForAnotherCopy(of: "s") == ["c"])
    }

    /// A shard's file has 90 bytes.
    @Test(arguments: [(89, []), (90, ["b"])])
    func aPeerTakesACopyWhenTheFileFits(capacity: Int, expected: [String]) {
        var cluster = TestCluster(joining: ["a"])
        cluster.join(["b"], capacity: capacity)
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.namesForAnotherCopy(of: "s") == expected)
    }

    @Test func promisedSpaceHasNoRoomForACopy() {
        var cluster = TestCluster(joining: ["a"])
        cluster.join(["b"], capacity: 150)
        cluster.pin("root", ["s"], on: ["a"])
        cluster.run(
            .openUpload(Names.upload("open"), TestCluster.options("open", allowed: ["b"])))
        cluster.run(.reserveShard(Names.upload("open"), number: 0, byteCount: 100))
        #expect(cluster.namesForAnotherCopy(of: "s") == [])
    }

    @Test func zonesWithoutACopyComeFirst() {
        var cluster = TestCluster(zones: ["a": "east", "b": "east", "c": "west", "d": "north"])
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["c", "d"])
    }

    @Test func aZoneWithACopyWillDoWhenThereIsNoOther() {
        var cluster = TestCluster(zones: ["a": "east", "b": "east", "c": "east"])
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["b", "c"])
    }

    @Test func aZoneWithACopyWillDoWhenTheOthersHaveNoRoom() {
        var cluster = TestCluster(zones: ["a": "east", "b": "east", "c": "west"])
        cluster.run(.setCapacity(Names.peer("c"), byteCount: 89))
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["b"])
    }

    @Test func aPeerWithoutAZoneIsElsewhere() {
        var cluster = TestCluster(zones: ["a": "east", "b": "east", "c": nil])
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["c"])
    }

    @Test func peersWithoutAZoneShareOne() {
        var cluster = TestCluster(zones: ["a": nil, "b": nil, "c": "west"])
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.namesForAnotherCopy(of: "s") == ["c"])
    }

    @Test func aZoneWhoseOnlyCopyIsLostComesFirst() {
        var cluster = TestCluster(zones: ["a": "east", "b": "west", "c": "east", "d": "west"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s", lost: ["b"]) == ["d"])
    }

    @Test func aZoneWhoseOnlyCopyIsOnADrainingPeerComesFirst() {
        var cluster = TestCluster(zones: ["a": "east", "b": "west", "c": "east", "d": "west"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.run(.drainPeer(Names.peer("b")))
        #expect(cluster.namesForAnotherCopy(of: "s") == ["d"])
    }

    @Test func aZoneWhoseHolderIsDownButNotLostHasACopy() {
        var cluster = TestCluster(
            zones: ["a": "east", "b": "west", "c": "east", "d": "west", "e": "north"])
        cluster.pin("root", ["s"], on: ["a", "b"], max: 3)
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s") == ["e"])
    }

    @Test func nobodyTakesACopyWhenEveryPeerIsAHolder() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s", lost: ["b"]) == [])
    }
}

struct SparePeerTests {
    @Test func copiesOnPeersThatAreDownDoNotMakeAPeerSpare() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        cluster.goDown("c")
        #expect(!cluster.state.isSpare(Names.peer("a")))
    }

    @Test func aPeerWithoutShardsIsSpare() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a"])
        #expect(cluster.state.isSpare(Names.peer("b")))
    }

    @Test func aPeerWhoseCopyIsWantedIsNotSpare() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        #expect(!cluster.state.isSpare(Names.peer("b")))
    }

    @Test func aDrainingPeerIsSpareWhenItsShardsAreCopied() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s", "t"], on: ["a", "b"])
        cluster.run(.drainPeer(Names.peer("b")))
        cluster.repair("s", on: "c")
        cluster.repair("t", on: "c")
        #expect(cluster.state.isSpare(Names.peer("b")))
    }

    @Test func oneShardThatIsNotCopiedKeepsAPeerFromBeingSpare() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s", "t"], on: ["a", "b"])
        cluster.run(.drainPeer(Names.peer("b")))
        cluster.repair("s", on: "c")
        #expect(!cluster.state.isSpare(Names.peer("b")))
    }

    @Test func aPeerIsNotSpareWhenAShardHasOnlyItsMinimumElsewhere() {
        var cluster = TestCluster(joining: ["a", "b"])
        let policy = TestCluster.options("root", copies: 1, max: 2).policy
        cluster.pin("root", ["s"], on: ["a", "b"], under: policy)
        cluster.join(["c"], capacity: 1000)
        #expect(!cluster.state.isSpare(Names.peer("b")))
    }

    @Test func aPeerIsSpareWhenTheOthersHaveTheMinimumAndCannotHoldMore() {
        var cluster = TestCluster(joining: ["a", "b"])
        let policy = TestCluster.options("root", copies: 1, max: 2).policy
        cluster.pin("root", ["s"], on: ["a", "b"], under: policy)
        #expect(cluster.state.isSpare(Names.peer("b")))
    }

    @Test func aPeerThatIsDownAndCouldHoldACopyKeepsOthersFromBeingSpare() {
        var cluster = TestCluster(joining: ["a", "b"])
        let policy = TestCluster.options("root", copies: 1, max: 3).policy
        cluster.pin("root", ["s"], on: ["a", "b"], under: policy)
        cluster.join(["c"], capacity: 1000)
        cluster.goDown("c")
        #expect(!cluster.state.isSpare(Names.peer("b")))
    }

    @Test func copiesOnOtherDrainingPeersMakeNoPeerSpare() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.run(.drainPeer(Names.peer("b")))
        cluster.repair("s", on: "c")
        cluster.run(.drainPeer(Names.peer("a")))
        #expect(!cluster.state.isSpare(Names.peer("b")))
    }

    @Test func aShardOfAnOpenUploadKeepsItsPeerFromBeingSpare() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.fill("root", ["s"], on: ["a"])
        #expect(!cluster.state.isSpare(Names.peer("a")))
    }
}

/// A copy is made as an upload of the one shard that ends without a root.
struct RepairUploadTests {
    /// One shard on "a" and "b"; "c" has none.
    private func cluster() -> TestCluster {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"])
        return cluster
    }

    @Test func aCopyIsAddedWhileAHolderIsDown() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.reserve("s", on: "c")
        #expect(cluster.seal("s", on: "c") == .sealed(holders: ["a", "b", "c"], surplus: []))
    }

    @Test func aCopyIsAddedWhileAHolderDrains() {
        var cluster = cluster()
        cluster.run(.drainPeer(Names.peer("b")))
        cluster.reserve("s", on: "c")
        #expect(cluster.seal("s", on: "c") == .sealed(holders: ["a", "b", "c"], surplus: []))
    }

    @Test func aCopyIsAddedWhenTheOnlyHolderDrains() {
        var cluster = TestCluster(joining: ["a", "b"])
        cluster.pin("root", ["s"], on: ["a"])
        cluster.run(.drainPeer(Names.peer("a")))
        cluster.reserve("s", on: "b")
        #expect(cluster.seal("s", on: "b") == .sealed(holders: ["a", "b"], surplus: []))
    }

    /// The new file has just been verified and the others have not, so repair chooses the surplus.
    @Test func aCopyIsAddedEvenIfAllHoldersAreUp() {
        var cluster = cluster()
        cluster.reserve("s", on: "c")
        #expect(cluster.seal("s", on: "c") == .sealed(holders: ["a", "b", "c"], surplus: []))
    }

    @Test func beforeVersion3ACopyIsSurplusIfAllHoldersAreUp() {
        var cluster = TestCluster(version: 2)
        cluster.pin("root", ["s"], on: ["a", "b"])
        cluster.repair("s", on: "c")
        #expect(cluster.holders(of: "s") == ["a", "b"])
        #expect(cluster.state.holdings(of: Names.peer("c")).drops.map(\.shard) == [Names.cid("s")])
    }

    @Test func theNewCopyStaysWhenItsUploadIsAborted() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        #expect(cluster.holders(of: "s") == ["a", "b", "c"])
    }

    @Test func theShardKeepsItsRootWhenItsUploadIsAborted() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        #expect(cluster.state.roots(ofShard: Names.cid("s")) == [Names.cid("root")])
    }

    @Test func theShardKeepsItsFactorsWhenItsUploadIsAborted() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        let shard = cluster.state.shard(Names.cid("s"))
        #expect(shard?.replicationMin == 2)
        #expect(shard?.replicationMax == 2)
    }

    @Test func nothingStaysReservedWhenTheUploadIsAborted() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        #expect(cluster.state.peer(Names.peer("c"))?.reservedByteCount == 0)
    }

    @Test func anUploadAbortedBeforeItsSealChangesNoCopies() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.reserve("s", on: "c")
        cluster.run(.abortUpload(Names.upload("copy of s"), reason: "test"))
        #expect(cluster.holders(of: "s") == ["a", "b"])
    }

    @Test func aRepairedShardIsNotCopiedAgain() {
        var cluster = cluster()
        cluster.join(["d"], capacity: 10_000)
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == [:])
    }

    @Test func aHolderThatComesBackKeepsItsCopy() {
        var cluster = cluster()
        cluster.goDown("b")
        cluster.repair("s", on: "c")
        cluster.run(.setPeerStatus(Names.peer("b"), .up))
        #expect(cluster.holders(of: "s") == ["a", "b", "c"])
    }

    @Test(arguments: [true, false])
    func theStateStaysSound(isHolderDown: Bool) {
        var cluster = cluster()
        if isHolderDown { cluster.goDown("b") }
        cluster.repair("s", on: "c")
        #expect(cluster.state.checkInvariants() == [])
    }
}

/// Where roots say which peers may hold their copies.
struct AllowedPeersTests {
    private func policy(_ copies: Int, allowed: [String]) -> AllocationPolicy {
        TestCluster.options("root", copies: copies, allowed: allowed).policy
    }

    @Test func aCopyIsMadeOnlyWhereItsRootAllows() {
        var cluster = TestCluster(joining: ["a", "b", "c", "d"])
        cluster.pin("root", ["s"], on: ["a", "b"], under: policy(2, allowed: ["a", "b", "d"]))
        cluster.goDown("b")
        #expect(cluster.namesForAnotherCopy(of: "s", lost: ["b"]) == ["d"])
    }

    @Test func nothingIsCopiedWhereAllThatIsAllowedHasACopyOrIsLost() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a", "b"], under: policy(2, allowed: ["a", "b"]))
        cluster.goDown("b")
        #expect(cluster.namesToCopy(["s"], lost: ["b"]) == [:])
    }

    @Test func aShardOfTwoRootsMayBeWhereOneOfThemAllows() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        cluster.pin("root", ["s"], on: ["a"], under: policy(1, allowed: ["a"]))
        cluster.pin("other", ["s"], on: ["a"])
        cluster.run(.drainPeer(Names.peer("a")))
        #expect(cluster.namesForAnotherCopy(of: "s") == ["b", "c"])
    }

    @Test func everywhereIsOnAllPeersThatAreAllowed() {
        var cluster = TestCluster(joining: ["a", "b", "c"])
        let everywhere = AllocationPolicy.everywhere
        cluster.pin("root", ["s"], on: ["a", "b"], under: policy(everywhere, allowed: ["a", "b"]))
        #expect(cluster.namesToCopy(["s"]) == [:])
    }
}
