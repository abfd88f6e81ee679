import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

/// The datasets `set0` to `set11` have the same root, so the last four claims have their own records.
struct ClaimRecordTests {
    private func withCrowdedRoot(
        version: Int = ClusterVersion.newest, _ body: (RecordingPeer, CID) async throws -> Void
    ) async throws {
        try await RecordingPeer.run(version: version) { peer in
            for number in 0..<12 { try await add("set\(number)", to: peer) }
            try await peer.recordAll()
            try await body(peer, try StoreFixture.block("same").cid)
        }
    }

    private func add(_ name: String, to peer: RecordingPeer) async throws {
        try await peer.add("same", name: name, owner: "alice", intent: RecordingPeer.intent)
    }

    private func claim(_ name: String, of peer: RecordingPeer) async throws -> Claim {
        let claims = try await peer.state().claims(on: StoreFixture.block("same").cid)
        return try #require(claims.first { $0.options.name == name })
    }

    private func expectRecovery(
        of root: CID, in rebuilt: PinsetState, from peer: RecordingPeer
    ) async throws {
        let state = try await peer.state()
        #expect(rebuilt.claims(on: root) == state.claims(on: root))
        for claim in state.claims(on: root) {
            #expect(rebuilt.dataset(of: claim) == state.dataset(of: claim))
        }
    }

    @Test func anAddWritesOneClaimAndRewritesNoOther() async throws {
        try await withCrowdedRoot { peer, root in
            let before = try peer.roots.loadAll().map(\.file)
            try await add("later", to: peer)
            try await peer.restartedRecorder().record(root)
            try await peer.recordAll()
            let written = try peer.roots.loadAll().map(\.file).filter { !before.contains($0) }
            #expect(written.compactMap(\.claim?.catalog.claims[0].reference) == ["later@1"])
            #expect(written.compactMap(\.sequenced?.pin.catalog?.claims.count) == [8])
            try await expectRecovery(of: root, in: peer.rebuilt(), from: peer)
        }
    }

    @Test func onlyChangedClaimsAreExamined() async throws {
        try await withCrowdedRoot { peer, root in
            let (index, tagged) = (peer.driver.position.applied, try await claim("set9", of: peer))
            try await peer.perform(.catalog(.addTag(tagged.id, "paper")))
            let state = try await peer.state()
            #expect(
                state.claimRecords(of: root, changedAfter: index) == [tagged.id.recordID(on: root)])
            // A state from another peer may include any change.
            var rows: [StateRow] = []
            state.forEachRow { rows.append($0) }
            #expect(
                try PinsetState(rows: rows).claimRecords(of: root, changedAfter: index).count == 4)
        }
    }

    @Test(arguments: [false, true])
    func tagsRenamesAndPoliciesReachTheRecordsOfClaims(hasBackup: Bool) async throws {
        try await withCrowdedRoot { peer, root in
            let backup = hasBackup ? try await peer.state() : nil
            var change = DatasetChange()
            change.retention = Retention(last: 5)
            let commands: [CatalogCommand] = [
                .addTag(try await claim("set9", of: peer).id, "paper"),
                .renameDataset(try #require(await claim("set10", of: peer).version).dataset, "new"),
                .changeDataset(
                    try #require(await claim("set11", of: peer).version).dataset, change),
            ]
            for command in commands {
                try await peer.perform(.catalog(command))
                try await peer.recorder.record(root)
            }
            try await expectRecovery(of: root, in: peer.rebuilt(backup: backup), from: peer)
        }
    }

    @Test(arguments: [["set10"], ["set0"], (0..<8).map { "set\($0)" }])
    func leftoverRecordsReviveNoDeletedVersion(names: [String]) async throws {
        try await withCrowdedRoot { peer, root in
            let leftovers = try peer.roots.loadAll()
            var ids: [ClaimID] = []
            for name in names { ids.append(try await claim(name, of: peer).id) }
            try await peer.perform(.catalog(.removeClaims(ids, until: nil, keeping: [])))
            // This replaces the root's record with another file.
            try await add("later", to: peer)
            try await peer.recordAll()
            #expect(peer.roots.uploads.count == 1 + max(0, 13 - names.count - 8))
            let stale = leftovers.filter { !peer.roots.contains($0.file.upload) }
            for old in [stale, stale.filter { $0.file.claim == nil }] {
                let rebuild = try await peer.rebuild(from: old + peer.roots.loadAll())
                #expect(rebuild.conflicts == [])
                try await expectRecovery(of: root, in: rebuild.state, from: peer)
            }
        }
    }

    @Test func aClaimLosesItsRecordOnlyAfterTheRootHasTakenItOver() async throws {
        try await withCrowdedRoot { peer, root in
            let (oldest, next) = (
                try await claim("set0", of: peer), try await claim("set8", of: peer)
            )
            let command = Command.catalog(.removeClaims([oldest.id], until: nil, keeping: []))
            var state = try await peer.state()
            let (_, effects) = state.apply(
                command, requestID: peer.driver.makeRequestID(), logTime: state.logTime,
                logIndex: LogIndex(rawValue: state.appliedIndex.rawValue + 1))
            let ended = ChangeSet(effects).endedClaimRecords
            #expect(ended == [next.id.recordID(on: root)])
            try await peer.perform(command)
            try await peer.recorder.remove(Array(ended))
            #expect(peer.roots.uploads.count == 4)
            try await expectRecovery(of: root, in: peer.rebuilt(), from: peer)
        }
    }

    @Test func aLostRecordIsReportedUnlessABackupHasItsClaim() async throws {
        try await withCrowdedRoot { peer, root in
            try await peer.roots.remove(claim("set9", of: peer).id.recordID(on: root))
            let rebuild = try await peer.rebuild(from: peer.roots.loadAll())
            #expect(rebuild.conflicts == [.claimsMissing(count: 1, root: root)])
            #expect(rebuild.state.claims(on: root).count == 11)
            try await expectRecovery(of: root, in: peer.rebuilt(backup: peer.state()), from: peer)
        }
    }

    @Test func aRecordOfVersionThreeHasAllClaimsUntilTheActivation() async throws {
        try await withCrowdedRoot(version: 3) { peer, root in
            #expect(peer.roots.uploads.count == 1)
            try await expectRecovery(of: root, in: peer.rebuilt(), from: peer)
            try await peer.activate(4)
            try await peer.recordAll()
            #expect(peer.roots.uploads.count == 5)
            #expect(try await peer.rebuilt().claims(on: root) == peer.state().claims(on: root))
        }
    }

    @Test func eachLiveClaimCountsAgainstItsOwner() async throws {
        try await RecordingPeer.run { peer in
            var charges: [Int] = []
            for name in "abcdefghijkl" {
                try await add(String(name), to: peer)
                charges.append(try await peer.state().charge(ofOwner: "alice").overheadByteCount)
            }
            #expect(Set(zip(charges.dropFirst(), charges).map { $0 - $1 }).count == 1)
            let last = try await claim("l", of: peer)
            let end = LogTime(millisecondsSinceEpoch: 1 << 50)
            try await peer.perform(.catalog(.removeClaims([last.id], until: end, keeping: [])))
            #expect(
                try await peer.state().charge(ofOwner: "alice").overheadByteCount == charges[10])
        }
    }
}
