import AsyncSupport
import Foundation
import Multiformats
import PosixIO
import ShardPlanner
import Spill
import Testing

@testable import Pinset
@testable import ShardStorage
@testable import StorageTestSupport

/// Root records with two replicas on a daemon with three disks. The first two become the mirrors.
struct RootMirrorsTests {
    private let data: StoreFixture
    private let disks: [(id: PeerID, fixture: StoreFixture)]
    private let table = DiskTable()
    private var roots: RootRecords

    init() throws {
        data = try StoreFixture()
        disks = try (1...3).map {
            (try PeerID(publicKey: [UInt8](repeating: $0, count: 32)), try StoreFixture())
        }
        roots = try RootRecords(dataDirectory: data.directory, workers: data.workers)
        for number in disks.indices {
            try FileSystem.saveFile(path(number) + "/" + DiskLabel.fileName, [])
            try bringOnline(number)
        }
        try restart()
    }

    private func path(_ disk: Int) -> String { disks[disk].fixture.directory }

    private mutating func restart(sleep: @escaping Sleep = systemSleep) throws {
        var delays = RootMirrors.Delays()
        (delays.write, delays.follow, delays.sleep) = (.seconds(600), .zero, sleep)
        roots = try RootRecords(
            dataDirectory: data.directory, workers: data.workers,
            disks: { [table] in table.mirrorTargets }, delays: delays)
    }

    private func bringOnline(_ disk: Int, workers: WorkerPool? = nil) throws {
        let (id, fixture) = disks[disk]
        table.insert(
            LocalStorage(
                store: fixture.store, roots: roots,
                received: try ReceivedShards(
                    dataDirectory: fixture.directory, store: fixture.store, workers: fixture.workers
                ),
                journals: try UploadJournals(dataDirectory: data.directory),
                scratch: MemoryScratch(), workers: workers ?? fixture.workers, hashers: data.workers
            ),
            as: id)
    }

    private func write(_ number: UInt64) async throws {
        var options = try StoreFixture.options("set")
        options.policy = try AllocationPolicy(replicationMin: 2, replicationMax: 2)
        let nodes = try ListNode.blocks(for: [])
        let commit = UploadCommit(
            root: try CID("bafkqaaa"), clusterDAG: try #require(nodes.last).cid, shardCount: 0,
            contentByteCount: 0)
        try await roots.write(
            RootRecordFile(
                upload: UploadID(high: 0, low: number), options: options, commit: commit,
                clusterNodes: nodes, shards: []))
    }

    private func numbers(in directory: String) throws -> Set<UInt64> {
        Set(try RecordFolder(in: directory).loadIDs().map(\.low))
    }

    private var mirrored: [Set<UInt64>] {
        get throws { try disks.indices.map { try numbers(in: path($0)) } }
    }

    /// The records of those disks that the newest manifest among them lists as current.
    private func recovered(from remaining: Int...) throws -> Set<UInt64> {
        let manifests = try remaining.compactMap { try RecordFolder(in: path($0)).loadManifest() }
        let current = manifests.max { $0.epoch < $1.epoch }?.current ?? []
        return Set(
            try remaining.filter { current.contains(disks[$0].id) }.flatMap {
                try numbers(in: path($0))
            })
    }

    @Test func aKeptRecordIsReplacedOnlyByALaterOneOfItsEpoch() async throws {
        try await write(1)
        var file = try roots.load(UploadID(high: 0, low: 1))
        func keep(_ positions: LogIndex...) throws -> [UInt64] {
            for position in positions {
                var fields = FieldWriter()
                fields.put("sequence", position)
                fields.put("time", LogTime.zero)
                fields.put("hasShards", true)
                file.layer = try SequencedLayer(
                    decoding: fields.wire.encoded, root: file.commit.root)
                try RootRecords.keep(file, in: path(0))
            }
            var kept: [UInt64] = []
            try RootRecords.forEach(in: path(0) + "/unknown") {
                kept += [$1?.sequence.rawValue ?? 0]
            }
            return kept.sorted()
        }
        let later = LogIndex(firstOf: 1)
        #expect(
            try keep(LogIndex(rawValue: 5), later, LogIndex(rawValue: 4)) == [5, later.rawValue])
        #expect(try keep(LogIndex(rawValue: 6)) == [6, later.rawValue])
    }

    @Test func aRecordIsOnEnoughDisksWhenItsWriteReturns() async throws {
        try await write(1)
        #expect(try mirrored == [[1], [1], []])
    }

    @Test func theOtherDisksFollowSoThatAnyDiskHasAllRecords() async throws {
        try await write(1)
        try await roots.mirrors.maintain()
        try await write(2)
        try await roots.remove(UploadID(high: 0, low: 1))
        #expect(try mirrored == [[2], [2], [1]])
        #expect(try recovered(from: 1, 2) == [2])

        try await roots.mirrors.maintain()
        #expect(try mirrored == [[2], [2], [2]])
    }

    @Test func aDiskThatMissedARemovalDoesNotUndoIt() async throws {
        for number: UInt64 in [1, 2] { try await write(number) }
        try await roots.mirrors.maintain()
        table.remove(disks[0].id)
        try await roots.remove(UploadID(high: 0, low: 1))
        #expect(try recovered(from: 0, 1, 2) == [2])

        try bringOnline(0)
        try await roots.mirrors.maintain()
        #expect(try mirrored == [[2], [2], [2]])
        #expect(try numbers(in: path(0) + "/unknown").isEmpty)
    }

    @Test func anotherDiskReplacesAFailedOneBeforeTheWriteReturns() async throws {
        try await write(1)
        try await roots.mirrors.maintain()
        disks[0].fixture.workers.fail(with: CancellationError())
        try await write(2)
        #expect(try mirrored == [[1], [1, 2], [1, 2]])
        await #expect(throws: CancellationError.self) { try await roots.mirrors.maintain() }
        #expect(try recovered(from: 0, 2) == [1, 2])
    }

    @Test func aWriteFailsAndIsReportedWhileTooFewDisksCanSaveIt() async throws {
        for disk in [0, 1] { try FileSystem.saveFile(path(disk) + "/roots", []) }
        await #expect(throws: IOError.self) { try await write(1) }
        #expect(Set(roots.mirrors.failures.keys) == [path(0), path(1)])
        try await roots.remove(UploadID(high: 0, low: 1))

        try FileSystem.removeFile(path(0) + "/roots")
        try await write(2)
        #expect(try mirrored == [[2], [], [2]])
        await #expect(throws: IOError.self) { try await roots.mirrors.maintain() }
        #expect(Set(roots.mirrors.failures.keys) == [path(1)])
    }

    @Test func oneFailingDiskStopsWritesOnlyIfItIsTheLast() async throws {
        table.remove(disks[2].id)
        try FileSystem.saveFile(path(0) + "/roots", [])
        try await write(1)
        #expect(Array(roots.mirrors.failures.keys) == [path(0)])
        table.remove(disks[1].id)
        await #expect(throws: IOError.self) { try await write(2) }
    }

    @Test mutating func aHungDiskDoesNotBlockAWrite() async throws {
        let hung = try WorkerPool(name: "hung", threadCount: 1)
        let gate = DispatchSemaphore(value: 0)
        hung.submit { gate.wait() }
        defer { gate.signal() }
        try bringOnline(0, workers: hung)
        // The timeout elapses once the other disks have finished.
        try restart { [pools = disks.map(\.fixture.workers)] _ in
            while !pools.allSatisfy(\.isIdle) { try await Task.sleep(for: .milliseconds(1)) }
        }
        try await write(1)
        #expect(try mirrored[0].isEmpty)
        #expect(try numbers(in: data.directory) == [1])
    }

    @Test mutating func anIdleRestartWritesNothing() async throws {
        try await write(1)
        try await roots.mirrors.maintain()
        let files = [0, 1, 2].map(path).flatMap {
            [$0 + "/roots.json", RecordFolder(in: $0).path(of: UploadID(high: 0, low: 1))]
        }
        let before = try files.map { try #require(try FileSystem.loadStatus($0)) }
        try restart()
        try await roots.mirrors.maintain()
        #expect(try files.map { try FileSystem.loadStatus($0) } == before)
    }

    @Test mutating func recordsThatAnOlderDataDirectoryLacksAreKept() async throws {
        try await write(1)
        try await roots.mirrors.maintain()
        try FileSystem.removeTree(data.directory + "/roots")
        try restart()
        try await roots.mirrors.maintain()
        #expect(try numbers(in: path(0) + "/unknown") == [1])
    }

    @Test func nothingIsWrittenBelowAnEmptyMountPoint() async throws {
        try FileSystem.removeFile(path(0) + "/" + DiskLabel.fileName)
        try await write(1)
        #expect(try FileSystem.loadStatus(path(0) + "/roots") == nil)
        #expect(try mirrored == [[], [1], [1]])
    }

    @Test func aDiskThatIsUnmountedDuringASaveGetsNoManifest() async throws {
        let (disk, unmounted) = (data.directory + "/disk", data.directory + "/unmounted")
        try FileSystem.makeDirectory(disk + "/roots")
        // The save reads the previous manifest first, so a pipe in its place holds it there.
        try #require(mkfifo(disk + "/roots.json", 0o600) == 0)
        let saving = Task { [workers = data.workers] in
            try await workers.run { try RecordFolder(in: disk).save(MirrorManifest()) }
        }
        let pipe = try await disks[0].fixture.workers.run { open(disk + "/roots.json", O_WRONLY) }
        try FileSystem.rename(disk, to: unmounted)
        try FileSystem.makeDirectory(disk)
        close(pipe)

        await #expect(throws: IOError.self) { try await saving.value }
        #expect(try FileSystem.loadNames(ifPresent: disk).isEmpty)
    }
}
