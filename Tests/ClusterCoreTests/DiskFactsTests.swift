import Logging
import Multiformats
import PosixIO
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Pinset
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

/// What the disks tell about a state that is lost or outdated.
struct DiskFactsTests {
    @Test func aRolledBackStateLacksTheMarkEvenAtALaterIndex() throws {
        var current = try ClusterOfDisks(diskCounts: [1])
        var rolledBack = current.state
        current.apply(.setMode(.readOnly, isOn: true))
        let mark = try LogMark(decoding: #require(LogMark(current.state)).encoded)
        current.apply(.setMode(.readOnly, isOn: false))
        #expect(!mark.isMissing(from: current.state))
        for _ in 0..<3 {
            #expect(mark.isMissing(from: rolledBack))
            let index = rolledBack.appliedIndex.rawValue + 1
            _ = rolledBack.apply(
                .setMode(.balancing, isOn: true),
                requestID: RequestID(proposerIndex: rolledBack.appliedIndex, high: 2, low: index),
                logTime: .zero, logIndex: LogIndex(rawValue: index))
        }
        rolledBack.beginEpoch(1, covering: LogCoverage(), knownID: 0)
        #expect(!mark.isMissing(from: rolledBack))
    }

    @Test(arguments: [false, true])
    func modesAndDrainsComeFromTheNewerOfFactsAndBackup(isBackupNewer: Bool) throws {
        var cluster = try ClusterOfDisks(diskCounts: [3])
        let (older, drained) = (cluster.state, cluster.disks[0][1])
        var survey = Self.survey(of: cluster)
        cluster.apply(.setMode(.readOnly, isOn: true))
        cluster.apply(.disk(.setDraining(drained, true)))
        let (recorded, backup) = isBackupNewer ? (older, cluster.state) : (cluster.state, older)
        survey.facts.merge([ClusterFact(recorded).fact(at: recorded.appliedIndex)])
        let state = try StateRebuild([survey], backup: backup, at: .wallClock()).state
        #expect(state.modes == [.readOnly])
        #expect(state.holders.filter(\.isDraining).map(\.peer) == [drained])
        #expect(state.checkInvariants() == [])
    }

    @Test(arguments: [false, true])
    func quotasSurviveARecoveryAndTheReplacementOfLostTokens(hasBackup: Bool) throws {
        var cluster = try ClusterOfDisks(diskCounts: [3])
        func token(_ text: String, _ name: String, quota: Int? = nil) -> TokenRecord {
            TokenRecord(text, name: name, scopes: [.ingest], quotaByteCount: quota)
        }
        let lifted = token("1", "lifted", quota: 5)
        for old in [lifted, token("2", "lowered", quota: 900), token("3", "set")] {
            cluster.apply(.addToken(old))
        }
        let backup = cluster.state
        cluster.apply(.removeToken(digest: lifted.digest))
        var successor = token("4", "lifted")
        successor.removesQuota = true
        cluster.apply(.addToken(successor))
        for name in ["lowered", "set", "new"] {
            cluster.apply(.addToken(token(name, name, quota: 100)))
        }
        let fact = ClusterFact(cluster.state).fact(at: cluster.state.appliedIndex)
        var survey = Self.survey(of: cluster)
        survey.facts.merge([fact])
        var state = try StateRebuild([survey], backup: hasBackup ? backup : nil, at: .wallClock())
            .state
        for name in ["lowered", "set", "new", "lifted"] {
            _ = try state.addToken(token("again " + name, name))
            let owner = try #require(state.owner(named: name))
            #expect(owner.quotaByteCount == (name == "lifted" ? nil : 100))
        }
        #expect(state.checkInvariants() == [])
    }

    @Test func fragmentsThatShareTheirDisksGetOneEach() throws {
        let cluster = try ClusterOfDisks(diskCounts: [2])
        let code = FragmentCode(try ErasureScheme(parsing: "2+1"), format: .xxh3Cells)
        let shard = ShardDescription(
            cid: try StoreFixture.block("shard").cid, blockCount: 1, payloadByteCount: 100_000,
            fileByteCount: 100_100, depth: 1)
        let files = try (0..<2).map {
            FoundFile(
                try StoreFixture.block("fragment \($0)").cid, generation: 0,
                position: FragmentPosition(of: shard.cid, code, number: $0))
        }
        var survey = Self.survey(of: cluster)
        for disk in cluster.disks[0] { survey.files[disk] = files }
        let coding = try #require(DiskInventory([survey]).files(of: shard).codings.first)
        #expect(coding.receipts.map(\.count) == [1, 1, 0])
        #expect(Set(coding.receipts.joined().map(\.peer)) == Set(cluster.disks[0]))
    }

    @Test func aRebuildKeepsTheCodingsOfBothFormatsApart() throws {
        let cluster = try ClusterOfDisks(diskCounts: [3])
        let scheme = try ErasureScheme(parsing: "2+1")
        let shard = ShardDescription(
            cid: try StoreFixture.block("shard").cid, blockCount: 1, payloadByteCount: 100_000,
            fileByteCount: 100_100, depth: 1)
        let codes = FragmentFormat.allCases.map { FragmentCode(scheme, format: $0) }
        var survey = Self.survey(of: cluster)
        for (number, disk) in cluster.disks[0].enumerated() {
            survey.files[disk] = try codes.map { code in
                FoundFile(
                    try StoreFixture.block("fragment \(number) of \(code)").cid, generation: 0,
                    position: FragmentPosition(of: shard.cid, code, number: number))
            }
        }
        let codings = DiskInventory([survey]).files(of: shard).codings
        #expect(codings.map(\.code) == codes)
        for coding in codings {
            let size = coding.code.layout(shardByteCount: shard.fileByteCount).fileByteCount
            #expect(coding.receipts.map { $0.map(\.fileByteCount) } == [[size], [size], [size]])
        }
    }

    @Test func aDiskThatMissedAChangeAndItsReversalOutranksOneWithOnlyTheChange() async throws {
        try await RecordingPeer.run { peer in
            try await Self.recorder(of: peer).record()
            try await peer.perform(.setMode(.readOnly, isOn: true))
            let changed = try await peer.state()
            try await peer.perform(.setMode(.readOnly, isOn: false))
            try await Self.recorder(of: peer).record()
            var table = FactTable(try FactFolder(in: peer.fixture.directory).loadAll())
            table.merge([ClusterFact(changed).fact(at: changed.appliedIndex)])
            #expect(try ClusterFact(#require(table[.cluster, 0])).modes == [])
        }
    }

    @Test func aCorruptPageGetsAllOfItsFactsAgain() async throws {
        try await RecordingPeer.run { peer in
            let (recorder, directory) = (try Self.recorder(of: peer), peer.fixture.directory)
            try await peer.add("a", name: "first")
            await recorder.record()
            try FileSystem.saveFile(directory + "/facts/catalog-0", Array("corrupt".utf8))
            try await peer.add("b", name: "second")
            for _ in 0..<2 { await recorder.record() }
            #expect(try FactFolder(in: directory).loadAll([.catalog]).count == 2)
        }
    }

    private static func recorder(of peer: RecordingPeer) throws -> FactRecorder {
        FactRecorder(
            driver: peer.driver, storage: try peer.makeStorage(), log: Logger(label: "test"))
    }

    /// Of the first daemon, without files.
    private static func survey(of cluster: ClusterOfDisks) -> ServerSurvey {
        let peer = cluster.peers[0]
        let join = PeerJoin(peer: peer, name: "p", storageID: .random(), capacityByteCount: 0)
        let disks = cluster.disks[0].map {
            DiskJoin(
                disk: $0, owner: peer, storageID: .random(), path: "/\($0)", epoch: 1,
                capacityByteCount: 1 << 30)
        }
        return ServerSurvey(
            cluster: "",
            membership: [
                .joinPeer(join), .disk(.configure(peer, storesShards: false, failureDomain: .disk)),
            ] + disks.map { .disk(.attach($0)) })
    }
}
