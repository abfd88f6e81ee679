import Logging
import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ShardStorage

struct CatalogRecoveryTests {
    private let tomorrow = LogTime(
        millisecondsSinceEpoch: LogTime.wallClock().millisecondsSinceEpoch + 86_400_000)

    @Test func recordsAloneRestoreVersionsTagsPoliciesAndOwners() async throws {
        try await RecordingPeer.run { peer in
            let token = TokenRecord("first", name: "lab", scopes: [.ingest])
            try await peer.perform(.addToken(token))
            var request = ClaimRequest()
            request.message = "the first"
            try await peer.add("a", name: "set", owner: token.id, request: request)
            for content in ["b", "c", "a"] {
                try await peer.add(content, name: "set", owner: token.id)
            }
            try await peer.add("a", expireAt: tomorrow)
            try await peer.change(.addTag(peer.version(1).id, "paper"))
            try await peer.change(.removeClaims([peer.version(2).id], until: tomorrow, keeping: []))
            try await peer.keep(last: 5)

            let state = try await peer.state()
            var rebuilt = try await peer.rebuilt()
            #expect(rebuilt.allClaims == state.allClaims)
            #expect(rebuilt.datasets(limit: .max) == state.datasets(limit: .max))
            let successor = TokenRecord("second", name: "lab", scopes: [.ingest])
            _ = rebuilt.apply(
                .addToken(successor),
                requestID: RequestID(proposerIndex: rebuilt.appliedIndex, high: 9, low: 9),
                logTime: .wallClock(),
                logIndex: LogIndex(rawValue: rebuilt.appliedIndex.rawValue + 1))
            #expect(rebuilt.token(id: successor.id)?.owner == token.id)
        }
    }

    @Test func aNewVersionRewritesNoEarlierRecordEvenAfterARestart() async throws {
        try await RecordingPeer.run { peer in
            for content in ["a", "b"] { try await peer.add(content, name: "set") }
            let before = try peer.roots.loadAll().map(\.file)
            try await peer.add("c", name: "set")
            try await peer.recordAll()
            let restarted = RootRecorder(
                peer: peer.join.peer, driver: peer.driver, roots: peer.roots,
                log: Logger(label: "test"))
            restarted.note(nil)
            try await restarted.refresh()
            #expect(try before.map { try peer.roots.load($0.upload) } == before)
        }
    }

    @Test func theNumberOfADeletedNewestVersionIsNotReused() async throws {
        try await RecordingPeer.run { peer in
            for content in ["a", "b"] { try await peer.add(content, name: "set") }
            try await peer.change(.removeClaims([peer.version(2).id], until: nil, keeping: []))
            let rebuilt = try await peer.rebuilt()
            #expect(rebuilt.references == ["set@1"])
            #expect(rebuilt.dataset(named: "set", owner: nil)?.lastNumber == 2)
        }
    }

    @Test(arguments: [1, 2])
    func recordsOfReleasesGetTheNumbersOfTheMigration(version: Int) async throws {
        try await RecordingPeer.run(version: version) { peer in
            var roots: [CID] = []
            for content in ["a", "b", "c"] {
                roots.append(try await peer.add(content, name: "set"))
            }
            try await peer.activate(3)
            try await peer.recorder.record(roots[1])
            let state = try await peer.state()
            var records = try peer.roots.loadAll()
            for index in records.indices {
                // File times are coarser than the intervals between these adds.
                let root = records[index].file.commit.root
                records[index].writtenAt = try #require(state.root(root)).pinnedAt
            }
            let rebuilt = try await peer.rebuild(from: records).state
            #expect(
                roots.flatMap(rebuilt.claims(on:)).map(\.reference) == ["set@1", "set@2", "set@3"])
        }
    }

    @Test(arguments: ["a", "b"])
    func anUnacknowledgedAddBecomesTheNewestVersion(content: String) async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "other")
            try await peer.add("c", name: "set")
            var request = ClaimRequest()
            request.message = "interrupted"
            let root = try await peer.add(
                content, name: "set", layout: 1, request: request, isAcknowledged: false)
            var records = try peer.roots.loadAll()
            for index in records.indices { records[index].writtenAt = tomorrow }
            let rebuilt = try await peer.rebuild(from: records).state
            #expect(rebuilt.references == ["other@1", "set@1", "set@2"])
            #expect(rebuilt.claims(on: root).first?.version?.message == "interrupted")
        }
    }

    @Test func theNewerRecordDecidesARenameAndAMovedTag() async throws {
        try await RecordingPeer.run { peer in
            let old = try await peer.add("a", name: "set")
            try await peer.add("b", name: "set")
            try await peer.change(.addTag(peer.version(1).id, "paper"))
            let stale = try peer.roots.loadAll().filter { $0.file.commit.root == old }
            let id = try #require(try await peer.version(1).version).dataset
            try await peer.change(.removeTag(id, "paper"))
            try await peer.change(.addTag(peer.version(2).id, "paper"))
            try await peer.change(.renameDataset(id, "new"))

            let rebuild = try await peer.rebuild(
                from: stale + peer.roots.loadAll().filter { $0.file.commit.root != old })
            #expect(rebuild.state.references == ["new@1", "new@2"])
            #expect(rebuild.state.tags(of: id) == ["paper": 2])
            #expect(
                rebuild.conflicts == [
                    .renamed(from: "set", to: "new"), .tagTaken("paper", removedFrom: "new@1"),
                ])
        }
    }

    @Test func aNumberOnTwoRootsStaysWithTheNewerRecord() async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set")
            let lost = try await peer.add("b", name: "set")
            let newer = try await peer.add("c", name: "set")
            // A cluster that was restored from an older backup assigns the number again.
            var records = try peer.roots.loadAll()
            let index = try #require(records.firstIndex { $0.file.commit.root == newer })
            records[index].file.sequenced?.pin.catalog?.claims[0].version?.number = 2
            let rebuild = try await peer.rebuild(from: records)
            #expect(rebuild.state.claims(on: newer).map(\.reference) == ["set@2"])
            #expect(rebuild.state.claims(on: lost).map(\.reference) == ["set.recovered@2"])
            #expect(rebuild.conflicts == [.numberTaken("set@2", movedTo: "set.recovered@2")])
        }
    }

    @Test func recordsOfTwoClustersWithEqualIDsLoseNothing() async throws {
        try await RecordingPeer.run { first in
            for (content, name) in [("a", "one"), ("b", "both"), ("shared", "left")] {
                try await first.add(content, name: name)
            }
            try await RecordingPeer.run { second in
                // Upload IDs derive from the log index, and must differ from those of the first.
                for _ in 0..<20 { try await second.perform(.releaseShards) }
                for (content, name) in [("c", "two"), ("d", "both"), ("shared", "right")] {
                    try await second.add(content, name: name, layout: 1)
                }
                let rebuild = try await second.rebuild(
                    from: first.roots.loadAll() + second.roots.loadAll())
                #expect(
                    rebuild.state.references == [
                        "both.recovered@1", "both@1", "left@1", "one@1", "right@1", "two@1",
                    ])
                #expect(rebuild.conflicts == [.nameTaken("both", movedTo: "both.recovered")])
            }
        }
    }

    @Test func aBackupFromBeforeTheActivationKeepsItsTokensWithTheirOwner() async throws {
        try await RecordingPeer.run { peer in
            let tokens = ["first", "second"].map { TokenRecord($0, name: "lab", scopes: [.ingest]) }
            for token in tokens {
                try await peer.perform(.addToken(token))
                try await peer.add(token.id, name: "set", owner: token.id)
            }
            let backup = try await peer.state()
            try await peer.activate(3)
            try await peer.add("later", name: "set", owner: tokens[1].id)
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt(backup: backup))
            #expect(rebuilt.references == ["set@1", "set@2", "set@3"])
            #expect(rebuilt.allTokens == state.allTokens && rebuilt.allOwners == state.allOwners)
        }
    }

    @Test func aBackupSuppliesTheDatasetsThatHaveNoVersion() async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set")
            try await peer.change(.removeClaims([peer.version(1).id], until: nil, keeping: []))
            let backup = try await peer.state()
            try await peer.add("b", name: "later")
            let rebuilt = try await peer.rebuilt(backup: backup)
            #expect(rebuilt.dataset(named: "set", owner: nil)?.lastNumber == 1)
        }
    }

    @Test(arguments: [false, true])
    func aPrunedVersionStaysRestorableAfterALongOutage(hasBackup: Bool) async throws {
        try await RecordingPeer.run { peer in
            for content in ["a", "b"] { try await peer.add(content, name: "set") }
            try await peer.keep(last: 1)
            try await peer.change(.removeClaims([peer.version(1).id], until: tomorrow, keeping: []))
            let backup = hasBackup ? try await peer.state() : nil
            #expect(try await peer.rebuilt(backup: backup).datasetsWithRetention.count == 1)
            let later = try await peer.rebuilt(backup: backup, at: tomorrow)
            #expect(later.rootCount == 1 && later.datasetsWithRetention.count == 1)
            #expect(later.allClaims.contains { $0.removal?.until ?? .zero > tomorrow })
        }
    }
}

extension PinsetState {
    fileprivate var allClaims: [Claim] { savedPins.flatMap { claims(on: $0.record.root) } }
    fileprivate var references: [String] { allClaims.map(\.reference).sorted() }
}

extension RecordingPeer {
    /// A version of the dataset `set`.
    fileprivate func version(_ number: Int) async throws -> Claim {
        try #require(try await state().allClaims.first { $0.reference == "set@\(number)" })
    }

    fileprivate func keep(last count: Int) async throws {
        var policy = DatasetChange()
        policy.retention = Retention(last: count)
        let id = try #require(try await version(1).version).dataset
        try await change(.changeDataset(id, policy))
    }

    fileprivate func change(_ command: CatalogCommand) async throws {
        try await perform(.catalog(command))
        try await recordAll()
    }
}
