import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct ClaimTests {
    private var cluster = TestCluster(version: ClusterVersion.newest)

    @Test mutating func equalContentUnderASecondNameLeavesTheFirstDataset() throws {
        cluster.add("one", as: "production")
        cluster.add("two", as: "production")
        cluster.add("two", as: "staging")
        #expect(try cluster.history("production", roots: ["one", "two"]) == ["2:two", "1:one"])
        #expect(try cluster.history("staging", roots: ["two"]) == ["1:two"])
        #expect(try cluster.record("two").options.name == "staging")
    }

    @Test mutating func onlyARootOtherThanTheNewestCreatesAVersion() throws {
        for root in ["one", "two", "two", "one"] { cluster.add(root, as: "set") }
        cluster.add("two", as: "")
        #expect(try cluster.history("set", roots: ["one", "two"]) == ["3:one", "2:two", "1:one"])
    }

    @Test mutating func numbersAreNotReusedUntilTheDatasetIsRemoved() throws {
        cluster.add("one", as: "set")
        cluster.run(.unpin(Names.cid("one")))
        cluster.add("two", as: "set")
        #expect(try cluster.claim("set").reference == "set@2")
        cluster.run(.removeDataset(try cluster.dataset("set").id, until: nil))
        #expect(cluster.state.datasets(named: "set").isEmpty && cluster.state.shardCount == 0)
    }

    @Test mutating func aMirrorFillsOnlyNumbersThatWereSkipped() throws {
        cluster.add("five", as: "set") { $0.request = ClaimRequest { $0.number = 5 } }
        cluster.add("two", as: "set") { $0.request = ClaimRequest { $0.number = 2 } }
        #expect(try cluster.history("set", roots: ["two", "five"]) == ["5:five", "2:two"])
        cluster.run(.unpin(Names.cid("two")))
        let again = TestAdd(root: "other", name: "set", request: ClaimRequest { $0.number = 2 })
        #expect(cluster.refusal(of: again) == .catalog(.numberUnavailable(2)))
    }

    @Test mutating func aMirroredVersionInheritsNoMetadata() throws {
        cluster.add("one", as: "set") { $0.metadata = ["run": "1"] }
        cluster.add("two", as: "set") { $0.request = ClaimRequest { $0.number = 2 } }
        #expect(try cluster.claim("set").options.metadata["run"] == nil)
    }

    @Test mutating func ofTwoAddsThatExpectOneVersionOnlyTheFirstCommits() throws {
        cluster.add("one", as: "set")
        let request = ClaimRequest { $0.expectedVersion = 1 }
        let slow = cluster.prepare(TestAdd(root: "slow", name: "set", request: request))
        cluster.add("fast", as: "set") { $0.request = request }
        #expect(
            cluster.run(.commitUpload(slow.id, slow.commit)).refusal
                == .catalog(.versionConflict(dataset: "set", expected: 1, newest: 2)))
    }

    @Test mutating func aVersionInheritsThePolicyButNoExpiry() throws {
        cluster.add("one", as: "set") {
            ($0.min, $0.max, $0.metadata, $0.lifetime) = (3, 3, ["project": "x"], 1_000_000)
        }
        cluster.add("two", as: "set")
        let second = try cluster.claim("set").options
        #expect(second.policy.replicationMin == 3 && second.metadata["project"] == "x")
        #expect(second.expireAt == nil)
        cluster.add("three", as: "set") { ($0.min, $0.max) = (2, 2) }
        #expect(try cluster.dataset("set").policy.redundancy == .replicas(min: 2, max: 2))
        #expect(try cluster.claim("set@2").options.policy.replicationMin == 3)
    }

    @Test mutating func aRequestForEveryPeerLiftsInheritedAllocations() throws {
        cluster.add("one", as: "set") { $0.allowed = ["c"] }
        cluster.add("two", as: "set") { ($0.min, $0.max) = (-1, -1) }
        #expect(try cluster.claim("set").options.policy.userAllocations.isEmpty)
        #expect(try cluster.dataset("set").policy.allocations.isEmpty)
    }

    @Test mutating func aPolicyChangeCoversEarlierVersionsAndOpenUploads() throws {
        cluster.add("one", as: "set")
        let open = cluster.prepare(TestAdd(root: "two", name: "set"))
        var change = DatasetChange()
        change.pin.replicationMin = 3
        cluster.run(.changeDataset(try cluster.dataset("set").id, change))
        cluster.run(.commitUpload(open.id, open.commit))
        cluster.converge()
        #expect(cluster.holders(of: "shard of one").count == 3)
        #expect(cluster.holders(of: "s").count == 3)
    }

    @Test mutating func aRootHasTheStrongestRedundancyOfItsClaims() throws {
        cluster.add("r", as: "archive") { ($0.min, $0.max) = (3, 3) }
        cluster.add("r", as: "scratch", by: .bob) { ($0.min, $0.max) = (1, 1) }
        cluster.converge()
        #expect(cluster.holders(of: "shard of r").count == 3)
        cluster.run(.removeClaims([try cluster.claim("archive").id], until: nil, keeping: []))
        cluster.converge()
        #expect(cluster.holders(of: "shard of r").count == 1)
    }

    @Test mutating func claimsWithDisjointAllocationsEachGetAReplica() throws {
        cluster.add("r", as: "left") { $0.allowed = ["a"] }
        cluster.add("r", as: "right", by: .bob) { $0.allowed = ["c"] }
        cluster.converge()
        #expect(cluster.holders(of: "shard of r") == ["a", "c"])
        #expect(cluster.state.health(ofRoot: Names.cid("r")) == .healthy)
    }

    @Test mutating func eachClaimHasItsOwnUndoWindow() throws {
        cluster.add("r", as: "scratch")
        let scratch = try cluster.claim("scratch").id
        let end = cluster.later
        cluster.run(.removeClaims([scratch], until: end, keeping: []))
        cluster.add("r", as: "archive")
        #expect(try cluster.claim("scratch", in: .pinnedOrRemoved).id == scratch)
        cluster.run(.expirePins(at: end))
        #expect(cluster.state.claims(on: Names.cid("r")).map(\.reference) == ["archive@1"])
        #expect(cluster.state.health(ofRoot: Names.cid("r")) == .healthy)
    }

    @Test mutating func theBlocksOfACARStayAsLongAsTheClaimThatBroughtThem() throws {
        cluster.add("r", as: "car") {
            ($0.shards, $0.hasUnreachableBlocks) = (["s", "extra"], true)
        }
        let (car, end) = (try cluster.claim("car").id, cluster.later)
        cluster.run(.removeClaims([car], until: end, keeping: []))
        cluster.add("r", as: "plain", by: .bob)
        cluster.converge()
        #expect(cluster.holders(of: "extra").count == 1)
        #expect(cluster.state.charge(ofOwner: "bob").blockByteCount == 80)
        cluster.run(.expirePins(at: end))
        for layout in cluster.state.unverifiedLayouts {
            cluster.run(.confirmLayout(layout.root, layout: layout.layout))
        }
        #expect(
            cluster.holders(of: "extra").isEmpty && cluster.holders(of: "shard of r").count == 1)
    }

    @Test mutating func anotherOwnersExtraBlocksAreNotChargedToTheFirst() throws {
        cluster.add("r", as: "set")
        let before = cluster.state.charge(ofOwner: "alice")
        cluster.add("r", as: "set", by: .bob) {
            ($0.shards, $0.hasUnreachableBlocks) = (["x", "y", "z"], true)
        }
        #expect(cluster.state.charge(ofOwner: "alice") == before)
        let own = try #require(cluster.state.record(of: cluster.claim("set")))
        #expect(cluster.state.condition(of: own, offline: []).referencedByteCount == 80)
        #expect(cluster.state.charge(ofOwner: "bob").blockByteCount == 3 * 80)
    }

    @Test mutating func ownersKeepTheirOwnLayoutsIfOneSharesShardsWithOtherVersions() throws {
        cluster.add("large", as: "set") { $0.shards = ["x", "y", "z"] }
        var request = TestAdd(root: "r", name: "set", shards: ["x", "y", "z"])
        request.base = try cluster.record("large").upload
        var second = cluster.prepare(request)
        second.commit.liveByteCount = 80
        cluster.run(.commitUpload(second.id, second.commit))
        let before = cluster.state.charge(ofOwner: "alice")
        cluster.add("r", as: "small", by: .bob)
        cluster.converge()
        #expect(cluster.state.charge(ofOwner: "alice") == before)
        #expect(cluster.state.charge(ofOwner: "bob").blockByteCount == 80)
        #expect(try cluster.state.record(of: cluster.claim("small", for: .bob))?.shardCount == 1)

        cluster.run(.removeDataset(try cluster.dataset("set").id, until: nil))
        for layout in cluster.state.unverifiedLayouts {
            cluster.run(.confirmLayout(layout.root, layout: layout.layout))
        }
        #expect(cluster.state.shardCount == 1 && cluster.state.checkInvariants().isEmpty)
        #expect(cluster.state.charge(ofOwner: "bob").blockByteCount == 80)
    }

    @Test mutating func aTaggedVersionCannotBeRemovedOrExpire() throws {
        cluster.add("r", as: "set") { $0.lifetime = 100_000 }
        let (claim, dataset) = (try cluster.claim("set").id, try cluster.dataset("set").id)
        cluster.run(.addTag(claim, "paper"))
        var expiry = PinChange()
        expiry.expiry = .at(cluster.later)
        for command: Command in [
            .unpin(Names.cid("r")), .removeRoot(Names.cid("r"), until: cluster.later),
            .catalog(.removeDataset(dataset, until: nil)),
            .updatePin(Names.cid("r"), expiry, by: .admin),
        ] {
            #expect(
                cluster.run(command).refusal == .catalog(.tagged(reference: "set@1", tag: "paper")))
        }
        cluster.run(.expirePins(at: cluster.later))
        #expect(try cluster.claim("set@paper").id == claim)
    }

    @Test(arguments: [
        "", "7", "..", "latest", "a/b", "a@b", "é", String(repeating: "a", count: 65),
    ])
    mutating func anInvalidTagIsRefused(tag: String) throws {
        cluster.add("r", as: "set")
        let outcome = cluster.run(.addTag(try cluster.claim("set").id, tag))
        #expect(outcome.refusal == .catalog(.invalidTag(tag)))
    }

    @Test mutating func aPruneIsRefusedIfAVersionThatItKeepsIsGone() throws {
        for root in ["one", "two"] { cluster.add(root, as: "set") }
        let (old, new) = (try cluster.claim("set@1").id, try cluster.claim("set@2").id)
        cluster.run(.removeRoot(Names.cid("two"), until: cluster.later))
        let outcome = cluster.run(.removeClaims([old], until: nil, keeping: [new]))
        #expect(outcome.refusal == .catalog(.claimChanged))
    }

    @Test mutating func strengtheningAnotherOwnersRootCreatesAPlainPin() throws {
        cluster.add("r", as: "set")
        let before = try cluster.claim("set")
        cluster.update(by: .bob) { $0.replicationMin = 3 }
        #expect(try cluster.claim("set") == before)
        #expect(try cluster.record().options.policy.replicationMin == 3)
        #expect(try cluster.record().owners == ["alice", "bob"])
    }

    @Test mutating func theReleasedListingShowsEachRootOnceAndProtectsSharedOnes() throws {
        for root in ["a", "b", "c", "a", "d"] { cluster.add(root, as: "set") }
        cluster.add("b", as: "other")
        cluster.run(.addTag(try cluster.claim("set@3").id, "paper"))
        let listed = cluster.state.versions(named: "set", owner: nil)
        #expect(listed.map(\.root) == ["d", "a", "c", "b"].map { Names.cid($0) })
        #expect(listed.map { $0.isShared || $0.hasOtherNames } == [false, false, true, true])
        var (paged, cursor) = ([CID](), PinCursor?.none)
        repeat {
            let page = cluster.state.pins(of: [.meta], named: "set", after: cursor, limit: 1)
            paged += page.pins.map(\.root)
            cursor = page.next
        } while cursor != nil
        #expect(paged == listed.map(\.root))
    }
}
