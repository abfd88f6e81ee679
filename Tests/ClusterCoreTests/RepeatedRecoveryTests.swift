import Logging
import Multiformats
import PeerRuntime
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Pinset
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

/// A recovery from an outdated disk, and another one after the current disk has turned up, at cluster
/// version 4. `RecoveryOracleTests` covers the newest version.
struct RepeatedRecoveryTests {
    private static func days(_ count: Int) -> LogTime {
        let now = Int(LogTime.wallClock().millisecondsSinceEpoch)
        return LogTime(millisecondsSinceEpoch: UInt64(now + count * 86_400_000))
    }

    @Test func lateSettingsReturnUnlessTheyHaveChangedSince() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set", expireAt: Self.days(1))
            let stale = try await Disk(of: peer)
            let claim = try #require(try await peer.state().claims(on: root).first)
            let dataset = try #require(claim.version).dataset
            var (permanent, policy) = (PinChange(), DatasetChange())
            permanent.expiry = .never
            (policy.lockDuration, policy.autoCommitDelay) = (1000, 1000)
            let late = try await Disk(
                of: peer,
                after: [
                    .updateClaims([claim.id], permanent, mayRemove: true),
                    .lockClaims([claim.id], until: Self.days(30)), .changeDataset(dataset, policy),
                    .renameDataset(dataset, "new"), .transferDataset(dataset, owner: "other"),
                ])

            var first = try peer.recover([stale])
            (policy.lockDuration, policy.autoCommitDelay) = (nil, 2000)
            try first.run([.catalog(.changeDataset(dataset, policy))])
            let findings = try first.takeIn(late)
            #expect(Set(findings.map(\.item.name)) == ["settings of set", "settings of set@1"])
            #expect(!findings.contains(where: first.hasSeen))

            let second = try peer.recover([late, Disk(of: first, on: peer)])
            let found = try #require(second.dataset(dataset))
            #expect(found.name == "new" && found.owner == "other")
            #expect(found.policy.lockDuration == 1000 && found.policy.autoCommitDelay == 2000)
            #expect(second.claim(claim.id).map { $0.options.expireAt == nil } == true)
            #expect(findings.allSatisfy(second.hasSeen))

            // The outdated disk changes nothing later.
            let third = try peer.recover([stale, Disk(of: second, on: peer)])
            #expect(
                third.dataset(dataset) == found && third.claim(claim.id) == second.claim(claim.id))
        }
    }

    @Test(arguments: [false, true])
    func aLateTagMovesUnlessItWasSetAgain(isSetAgain: Bool) async throws {
        try await RecordingPeer.run { peer in
            var claims: [Claim] = []
            for content in ["a", "b", "c"] {
                let root = try await peer.add(content, name: "set")
                claims += try await peer.state().claims(on: root)
            }
            let dataset = try #require(claims[0].version).dataset
            func move(to index: Int) -> [CatalogCommand] {
                [.removeTag(dataset, "t"), .addTag(claims[index].id, "t")]
            }
            let stale = try await Disk(of: peer, after: [.addTag(claims[0].id, "t")])
            let late = try await Disk(of: peer, after: move(to: 1))
            var first = try peer.recover([stale])
            if isSetAgain { try first.run(move(to: 2).map(Command.catalog)) }
            let expected = ["t": isSetAgain ? 3 : 2]
            // A version that another epoch has tagged keeps its protection.
            let rebuilt = try peer.recover([late, Disk(of: first, on: peer)])
            #expect(
                rebuilt.tags(of: dataset) == (isSetAgain ? ["t": 3, "t.recovered": 2] : expected))
            _ = try first.takeIn(late)
            #expect(first.tags(of: dataset) == expected)
        }
    }

    @Test(arguments: [false, true])
    func aLateLockOutranksALaterDeletion(isRootShared: Bool) async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            let claim = try #require(try await peer.state().claims(on: root).first)
            if isRootShared { try await peer.add("a", name: "other") }
            let (stale, end) = (try await Disk(of: peer), Self.days(30))
            let late = try await Disk(of: peer, after: [.lockClaims([claim.id], until: end)])
            var first = try peer.recover([stale])
            try first.run([.catalog(.removeDataset(#require(claim.version).dataset, until: nil))])
            #expect(try first.takeIn(late).map(\.item.name) == ["set@1"])
            let found = try peer.recover([late, Disk(of: first, on: peer)]).claim(claim.id)
            #expect(found?.reference == "set@1" && found?.lockedUntil == end)
        }
    }

    @Test func aFastClockEndsNoLateLock() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            let claim = try #require(try await peer.state().claims(on: root).first)
            let (stale, end) = (try await Disk(of: peer), Self.days(30))
            let late = try await Disk(of: peer, after: [.lockClaims([claim.id], until: end)])
            let first = try peer.recover([stale])
            let commands = try first.lateChanges(late, at: Self.days(60), trusted: Self.days(0))
                .commands(for: first)
            var merged = first
            try merged.run(commands)
            #expect(merged.claim(claim.id)?.lockedUntil == end)

            var current = try Disk(of: first, on: peer)
            current.facts.append(Fact(trustedTime: Self.days(0), at: first.appliedIndex))
            let second = try peer.recover([late, current], at: Self.days(60))
            #expect(second.claim(claim.id)?.lockedUntil == end)
        }
    }

    @Test func aLateVersionOfAKnownRootReturns() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            var first = try peer.recover([await Disk(of: peer)])
            try await peer.add("a", name: "other")
            let late = try await Disk(of: peer)
            let findings = try first.takeIn(late)
            let second = try peer.recover([late, Disk(of: first, on: peer)])
            #expect(second.claims(on: root).map(\.reference).sorted() == ["other@1", "set@1"])
            #expect(!findings.isEmpty && findings.allSatisfy(second.hasSeen))
        }
    }

    @Test func aLateMoveToAnotherDatasetReturns() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            var first = try peer.recover([await Disk(of: peer)])
            var change = PinChange()
            change.name = "other"
            let ids = try await peer.state().claims(on: root).map(\.id)
            let late = try await Disk(
                of: peer, after: [.updateClaims(ids, change, mayRemove: true)])
            #expect(try first.takeIn(late).map(\.item.name) == ["settings of set@1"])
            let second = try peer.recover([late, Disk(of: first, on: peer)])
            #expect(second.claims(on: root).map(\.reference) == ["other@1"])
        }
    }

    @Test(arguments: [false, true])
    func aLateDiskDiscardsOnlyADraftThatWasNotCommitted(isCommitted: Bool) async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            let other = try await peer.add("b", name: "other")
            try await peer.write("w")
            let draft = try await peer.draft("d")
            var first = try peer.recover([await Disk(of: peer)])
            if isCommitted {
                try await peer.stack("committed", committing: "d")
            } else {
                try await peer.perform(.catalog(.discardDraft(draft.id, ifSequence: nil)))
            }
            // Both epochs now have a second version, if the draft was committed.
            try first.add(other, like: root)
            try first.takeIn(await Disk(of: peer))
            #expect((first.draft(draft.id) != nil) == isCommitted)
        }
    }

    enum Meanwhile: CaseIterable { case nothing, version, write, discard }

    @Test(arguments: Meanwhile.allCases)
    func aLateDraftWriteReturns(after change: Meanwhile) async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            let other = try await peer.add("b", name: "other")
            try await peer.write("known", to: "e")
            let known = try await peer.draft("e")
            var first = try peer.recover([await Disk(of: peer)])
            try await peer.write("missed")
            let (late, missed) = (try await Disk(of: peer), try await peer.draft("d").writes)
            var expected = missed.map(\.id)
            switch change {
            case .nothing: break
            case .version: try first.add(other, like: root)
            case .write: expected.append(try first.write(to: "d", like: root, on: peer.join))
            case .discard: try first.run([.catalog(.discardDraft(known.id, ifSequence: nil))])
            }
            let id = DraftID(
                dataset: known.id.dataset, name: change == .discard ? "d.recovered" : "d")
            let second = try peer.recover([late, Disk(of: first, on: peer)])
            #expect(second.draft(id)?.writes.map(\.id) == expected)
            #expect((second.draft(known.id) == nil) == (change == .discard))
            let third = try peer.recover([late, Disk(of: second, on: peer)])
            #expect(third.allDrafts == second.allDrafts)
        }
    }

    @Test func withoutFactsABackupRevivesNoCommittedWrite() async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set")
            try await peer.write("w")
            var restored = try await peer.state()
            try await peer.stack("committed", committing: "d")
            let current = try await Disk(of: peer)
            restored = try ContinuedState(
                restored, from: .backup, facts: FactTable(current.facts), at: .wallClock()
            ).state
            let later = Self.days(1)
            try restored.run([.setMode(.balancing, isOn: true)], at: later)
            let records = try current.records + Disk(of: restored, on: peer).records
            let state = try peer.recover([Disk(records: records, facts: [])], at: later)
            #expect(state.allDrafts.isEmpty)
        }
    }

    @Test(arguments: [false, true], [false, true])
    func aLateRemovalYieldsToALaterAdd(isAddedAgain: Bool, isPermanent: Bool) async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            let claim = try #require(try await peer.state().claims(on: root).first)
            var first = try peer.recover([await Disk(of: peer)])
            let removal = CatalogCommand.removeDataset(
                try #require(claim.version).dataset, until: isPermanent ? nil : Self.days(1))
            let late = try await Disk(of: peer, after: [removal])
            if isAddedAgain { try first.add(root, like: root) }
            let second = try peer.recover([late, Disk(of: first, on: peer)])
            try first.takeIn(late)
            #expect(first.claim(claim.id)?.isLive == isAddedAgain)
            if isAddedAgain { #expect(second.claim(claim.id)?.isLive == true) }
        }
    }

    @Test func aContestedNameStaysWithTheDatasetThatGotItLast() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "old")
            let old = try #require(try await peer.state().dataset(named: "old", owner: nil)).id
            var first = try peer.recover([await Disk(of: peer)])
            let late = try await Disk(of: peer, after: [.renameDataset(old, "new")])
            try first.add(root, like: root, name: "new")
            let created = try Disk(of: first, on: peer)
            var change = DatasetChange()
            change.autoCommitDelay = 1000
            try first.run([.catalog(.changeDataset(old, change))])
            let changed = Disk(
                records: [], facts: first.catalogFacts(above: 0, limit: old.rawValue))
            #expect(
                try peer.recover([late, created, changed]).dataset(old)?.name == "new.recovered")
        }
    }

    @Test func aRenewedRecoveryIsPendingOnEveryPeerUntilItIsFinished() async throws {
        try await RecordingPeer.run { peer in
            let (late, other) = (try peer.pendingRecovery(), try peer.pendingRecovery())
            let finding = LateFinding(item: .init(name: "set@2", root: nil), sequence: 1)
            try await late.add([finding], on: peer.join.peer, log: Logger(label: "test"))
            try await other.followState()
            #expect(other.isPending)
            try await peer.perform(.noteRecoveryFinish)
            try await other.finish()
            try await other.followState()
            #expect(!other.isPending)
        }
    }

    @Test(arguments: [-100, 500])
    func theClusterTimeComesFromTheRecords(offset: Int) async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set")
            let disk = try await Disk(of: peer)
            #expect(try peer.recover([disk], at: Self.days(offset)).logTime == disk.records[0].time)
        }
    }

    @Test func aLateServerReturnsItsChangesFromBeforeTheHorizon() async throws {
        try await RecordingPeer.run { peer in
            let (root, other) = (
                try await peer.add("a", name: "set"), try await peer.add("b", name: "other")
            )
            let before = try await Disk(of: peer)
            try await peer.write("missed")
            _ = try await peer.addOtherPeer()
            let state = try await peer.state()
            let (tagged, last) = (state.claims(on: root)[0].id, state.claims(on: other)[0].id)
            let late = try await Disk(of: peer, after: [.addTag(tagged, "paper")])
            // The surviving server has recorded its own later change, but not yet these two.
            let after = try await Disk(of: peer, after: [.addTag(last, "x")])
            let seen = Disk(
                records: before.records + after.records.filter { $0.commit.root == other },
                facts: before.facts + after.facts.filter { $0.kind == .cluster })
            var first = try peer.recoverAlone([seen])
            #expect(try first.takeIn(seen).isEmpty && first.allDrafts.isEmpty)

            let findings = try first.takeIn(late)
            #expect(first.claim(tagged)?.version?.tags == ["paper"])
            #expect(findings.map(\.item.name) == ["d of set"])
            #expect(!findings.contains(where: first.hasSeen))
            try first.add(other, like: root)
            let second = try peer.recoverAlone([late, Disk(of: first, on: peer)])
            #expect(second.allDrafts.map(\.writes) == state.allDrafts.map(\.writes))
            #expect(findings.allSatisfy(second.hasSeen))
        }
    }

    @Test(arguments: ["edit", "commit", "merge"])
    func anotherChangeToTheDatasetHidesNoWriteOfALateServer(change: String) async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set")
            try await peer.write("before")
            let missed = try await peer.write("missed", to: "late")
            try await peer.write("after")
            if change == "merge" {
                try await peer.mergeWrites()
            } else {
                try await peer.stack("b", committing: change == "commit" ? "d" : nil)
            }
            _ = try await peer.addOtherPeer()
            let late = try await Disk(of: peer)
            let seen = Disk(records: late.records.filter { $0.upload != missed }, facts: late.facts)
            var first = try peer.recoverAlone([seen])
            #expect(try first.takeIn(seen).isEmpty)

            let findings = try first.takeIn(late)
            #expect(findings.map(\.item.name) == ["late of set"])
            let second = try peer.recoverAlone([late, Disk(of: first, on: peer)])
            #expect(
                try await peer.state().allDrafts.map(\.writes) == second.allDrafts.map(\.writes))
            #expect(findings.allSatisfy(second.hasSeen))
        }
    }

    @Test func aLateServerRevivesNothingThatEndedBeforeTheHorizon() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            try await peer.write("w")
            let claim = try #require(try await peer.state().claims(on: root).first)
            let late = try await Disk(of: peer, after: [.addTag(claim.id, "t")])
            try await peer.stack("committed", committing: "d")
            _ = try await peer.addOtherPeer()
            let untag = CatalogCommand.removeTag(try #require(claim.version).dataset, "t")
            var first = try peer.recoverAlone([await Disk(of: peer, after: [untag])])
            #expect(try first.takeIn(late).isEmpty && first.claim(claim.id)?.version?.tags == [])
            #expect(try peer.recoverAlone([late, Disk(of: first, on: peer)]).allDrafts.isEmpty)
        }
    }

    @Test func anUnseenServerKeepsItsAllocationsForItsSuccessor() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "set")
            let (unseen, own) = (try await peer.addOtherPeer(), peer.join.peer)
            var change = PinChange()
            change.allocations = [unseen]
            let ids = try await peer.state().claims(on: root).map(\.id)
            let disk = try await Disk(
                of: peer, after: [.updateClaims(ids, change, mayRemove: true)])
            var state = try peer.recoverAlone([disk])
            #expect(state.claim(ids[0])?.options.policy.userAllocations == [unseen])
            try state.run([.disk(.replace(unseen, with: own))])
            #expect(state.claim(ids[0])?.options.policy.userAllocations == [own])
            #expect(state.checkInvariants() == [])
        }
    }

    @Test func theTokensOfTheReplacedStateStay() async throws {
        try await RecordingPeer.run { peer in
            try await peer.perform(.addToken(TokenRecord("first", name: "lab", scopes: [.ingest])))
            try await peer.add("a", name: "set")
            let previous = try await peer.state()
            let state = try peer.recover([await Disk(of: peer)], previous: previous)
            #expect(state.allTokens == previous.allTokens && state.allOwners == previous.allOwners)
        }
    }

    @Test func eachOwnerKeepsItsLayout() async throws {
        try await RecordingPeer.run { peer in
            var intent = RecordingPeer.intent
            intent.isAdmin = false
            let root = try await peer.add("a", name: "x", owner: "alice", intent: intent)
            var change = DatasetChange()
            change.compresses = true
            let dataset = try #require(try await peer.state().dataset(named: "x", owner: "alice"))
            try await peer.perform(.catalog(.changeDataset(dataset.id, change)))
            try await peer.add("a", name: "y", layout: 1, owner: "bob", intent: intent)
            let disk = try await Disk(of: peer)
            let layouts = try #require(try await peer.state().root(root)).layouts
            try #require(layouts.count == 2 && layouts[1].claims?.users.count == 1)
            #expect(try peer.recover([disk]).root(root)?.layouts == layouts)
        }
    }
}

/// The records and facts of one state.
private struct Disk {
    let records: [RootRecordFile]
    var facts: [Fact]

    init(records: [RootRecordFile], facts: [Fact]) { (self.records, self.facts) = (records, facts) }

    init(of state: PinsetState, on peer: RecordingPeer) throws {
        let ids = state.savedPins.flatMap(\.record.uploads) + state.allLayers + state.stackRecordIDs
        records = try Set(ids).sorted().compactMap {
            try RootRecordFile($0, in: state, on: peer.join.peer)
        }
        facts =
            state.catalogFacts(above: 0, limit: .max)
            + [ClusterFact(state).fact(at: state.appliedIndex)]
    }

    init(of peer: RecordingPeer, after commands: [CatalogCommand] = []) async throws {
        for command in commands { try await peer.perform(.catalog(command)) }
        try self.init(of: await peer.state(), on: peer)
    }
}

extension RecordingPeer {
    fileprivate func pendingRecovery() throws -> PendingRecovery {
        PendingRecovery(driver: driver, storage: try makeStorage())
    }

    fileprivate func addOtherPeer() async throws -> PeerID {
        let other = PeerJoin(
            peer: try ClusterOfDisks.id(7), name: "late", storageID: .random(),
            capacityByteCount: 1 << 30)
        try await perform(.joinPeer(other))
        return other.peer
    }

    /// Recovers in place, without the other peers.
    fileprivate func recoverAlone(_ disks: [Disk]) throws -> PinsetState {
        try recover(disks, isClustered: true)
    }

    fileprivate func recover(
        _ disks: [Disk], previous: PinsetState? = nil, isClustered: Bool = false,
        at time: LogTime = .wallClock()
    ) throws -> PinsetState {
        let records = disks.flatMap(\.records).sorted { $0.sequence < $1.sequence }
        let copies = records.flatMap(\.shards).map {
            ShardCopyID(shard: $0.description.cid, generation: 0)
        }
        let state = try StateRebuild(
            join, copies: copies,
            records: records.map { StoredRootRecord(file: $0, writtenAt: time) },
            facts: disks.flatMap(\.facts), previous: previous, isClustered: isClustered,
            at: time
        ).state
        var rows: [StateRow] = []
        state.forEachRow { rows.append($0) }
        let loaded = try PinsetState(rows: rows)
        #expect(loaded.checkInvariants() == [])
        return loaded
    }
}

extension PinsetState {
    fileprivate mutating func run(_ commands: [Command], at time: LogTime = .wallClock()) throws {
        for command in commands {
            let index = appliedIndex.rawValue + 1
            let (outcome, _) = apply(
                command, requestID: RequestID(proposerIndex: appliedIndex, high: 9, low: index),
                logTime: time, logIndex: LogIndex(rawValue: index))
            try #require(outcome.refusal == nil)
        }
    }

    /// Adds a stored root with the options of the claim on another.
    fileprivate mutating func add(_ root: CID, like model: CID, name: String? = nil) throws {
        var options = try #require(claims(on: model).first).options
        (options.name, options.request) = (name ?? options.name, nil)
        try run([.catalog(.claimRoot(root, options, RecordingPeer.intent))])
    }

    /// Appends a write to a draft of the dataset that has this root.
    fileprivate mutating func write(to draft: String, like root: CID, on join: PeerJoin) throws
        -> UploadID
    {
        var options = try #require(claims(on: root).first).options
        options.request = ClaimRequest()
        options.request?.draft = draft
        let (id, cid) = (UploadID.random(), try StoreFixture.block("later").cid)
        let shard = ShardDescription(
            cid: cid, blockCount: 1, payloadByteCount: 5, fileByteCount: 50, depth: 1)
        let receipt = Receipt(
            peer: join.peer, storageID: join.storageID, generation: 0, fileByteCount: 50)
        let commit = DraftCommit(upload: id, run: cid, shardCount: 1, changeCount: 1, byteCount: 5)
        try run([
            .openUpload(id, options), .reserveShard(id, number: 0, byteCount: 50),
            .sealShard(id, number: 0, shard, receipts: [receipt]),
            .catalog(.writeDraft(commit, after: nil)),
        ])
        return id.stackID
    }

    fileprivate func lateChanges(
        _ disk: Disk, at time: LogTime = .wallClock(), trusted: LogTime? = nil
    ) throws -> LateChanges {
        try LateChanges(
            records: disk.records.filter(mayLack), facts: FactTable(disk.facts),
            coverage: RecordCopy(value: coverage, position: appliedIndex), on: spread, at: time,
            trusted: trusted)
    }

    @discardableResult
    fileprivate mutating func takeIn(_ disk: Disk) throws -> [LateFinding] {
        let late = try lateChanges(disk)
        while case let commands = late.commands(for: self), !commands.isEmpty { try run(commands) }
        return late.missingData(in: self) + late.missingChanges(in: self, hasOtherChanges: false)
    }
}
