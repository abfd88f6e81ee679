import Foundation
import Multiformats
import PosixIO
import ShardPlanner
import Spill
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

@Suite(.timeLimit(.minutes(10))) struct DiskStoreTests {
    private struct Offline: Error {}

    private let fixture: StoreFixture
    private let disk: String
    private let workers: WorkerPool

    init() throws {
        fixture = try StoreFixture()
        disk = fixture.directory + "/d1"
        workers = try WorkerPool(disk: disk)
    }

    private func format() throws {
        try FileSystem.makeDirectory(disk)
        try FileSystem.saveFile(disk + "/disk.id", [])
    }

    private func open() async throws -> ShardStore {
        try await workers.run {
            let store = try ShardStore(
                disk: disk, catalogueDirectory: fixture.directory + "/disks/1", diskCount: 12,
                pool: SegmentPool(spareCount: 2), workers: workers, scratch: MemoryScratch())
            try store.openCatalogue(readable: store.copies)
            return store
        }
    }

    private func install(_ text: String, in store: ShardStore) async throws -> ShardCopyID {
        let staged = try await fixture.stage([try StoreFixture.block(text)])
        try store.install(staged, generation: 0)
        return ShardCopyID(shard: staged.cid, generation: 0)
    }

    @Test func theCatalogueIsNotOnTheDisk() async throws {
        try format()
        let store = try await open()
        try store.makeReadable([try await install("one", in: store)])
        let block = try StoreFixture.block("one")
        #expect(try await open().locate(block.cid).map(StoreFixture.read) == block.bytes)
        #expect(try FileSystem.loadNames(ifPresent: disk) == ["disk.id", "shards", "staging"])
    }

    @Test func aMissingDirectoryIsNotCreated() async throws {
        await #expect(throws: IOError.self) { try await open() }
        #expect(DiskProbe.run(on: disk) == .missing(path: disk + "/disk.id"))
        #expect(try FileSystem.loadStatus(disk) == nil)
    }

    @Test func nothingIsWrittenBelowAnEmptyMountPoint() async throws {
        try format()
        let store = try await open()
        _ = try await install("one", in: store)
        try store.requireReadableDisk()
        try FileSystem.rename(disk, to: disk + "-unmounted")
        try FileSystem.makeDirectory(disk)
        await #expect(throws: IOError.self) {
            _ = try await store.staging.makeWriter(upload: "u", number: 0)
        }
        #expect(DiskProbe.run(on: disk) == .missing(path: disk + "/disk.id"))
        #expect(try store.noteMissingFiles() == 0)
        #expect(throws: IOError.self) { try store.requireReadableDisk() }
        #expect(try FileSystem.loadNames(ifPresent: disk).isEmpty)
    }

    @Test func theProbeOfAnOpenDiskRequiresItsDirectories() throws {
        try format()
        #expect(DiskProbe.run(on: disk) == .healthy)
        #expect(DiskProbe.run(on: disk, isOpen: true) == .missing(path: disk + "/shards"))
    }

    @Test func aDeletedFileIsFound() async throws {
        try format()
        let store = try await open()
        let copy = try await install("one", in: store)
        #expect(try store.noteMissingFiles() == 0)
        try FileSystem.removeFile(try #require(store.path(of: copy)))
        #expect(try store.noteMissingFiles() == 1)
        #expect(store.suspectCopies == [copy])
    }

    @Test func unchangedAndLargeDirectoriesAreListedRarely() throws {
        try format()
        let before = try #require(try FileSystem.loadStatus(disk))
        let changed = try #require(try FileSystem.loadStatus(fixture.directory))
        let start = ContinuousClock.now
        var schedule = ShardListingSchedule()
        for minute in 0..<2 {
            #expect(schedule.isDue(before, fileCount: 100, at: start + .seconds(60 * minute)))
            schedule.record(before, at: start + .seconds(60 * minute))
        }
        #expect(!schedule.isDue(before, fileCount: 100, at: start + .seconds(86_400)))
        #expect(schedule.isDue(changed, fileCount: 100, at: start + .seconds(120)))
        #expect(!schedule.isDue(changed, fileCount: 200_000, at: start + .seconds(3600)))
        #expect(schedule.isDue(changed, fileCount: 200_000, at: start + .seconds(4000)))
    }

    @Test(arguments: [1024, 524_288])
    func disksShareMemoryAndDescriptors(descriptorLimit: Int) {
        let descriptors = DescriptorBudget(limit: descriptorLimit, diskCount: 24, processorCount: 2)
        let limits = ShardStoreLimits(
            diskCount: 24, memory: MemoryBudget(byteCount: MemoryBudget.baseByteCount),
            descriptors: descriptors)
        #expect(24 * 2 * limits.openFileCount <= min(descriptors.cachedShardCount, 768))
        let directory = ShardStoreLimits(descriptors: descriptors)
        #expect(2 * directory.openFileCount <= descriptors.cachedShardCount)
        #expect(24 * limits.catalogue.filterByteLimit <= 16 << 20)
    }

    #if DEBUG
        @Test func theProbeTellsFaultsApart() throws {
            try format()
            defer { InjectedFaults.set(nil, below: disk) }
            func probe(_ fault: InjectedFaults.Fault) -> DiskProbe.Outcome {
                InjectedFaults.set(fault, below: disk)
                return DiskProbe.run(on: disk)
            }
            #expect(probe(.healthy) == .healthy)
            #expect(probe(.full) == .full)
            #expect(
                probe(.readOnly) == .readOnly(IOError("write", disk + "/probe", .system(EROFS))))
            #expect(probe(.errors) == .failed(IOError("examine", disk + "/disk.id", .system(EIO))))
        }

        @Test func aHungRenameDoesNotBlockTheStore() async throws {
            try format()
            let store = try await open()
            let other = try await install("one", in: store)
            let staged = try await fixture.stage([try StoreFixture.block("two")])
            InjectedFaults.set(.hung, below: disk)
            defer { InjectedFaults.set(nil, below: disk) }
            let installation = workers.start { try store.install(staged, generation: 0) }
            // The serial is reserved just before the rename.
            while store.state.withLock({ $0.nextSerial }) < 2 { await Task.yield() }
            #expect(store.copies == [other])
            InjectedFaults.set(nil, below: disk)
            #expect(try await installation.value())
            #expect(store.copyCount == 2)
        }

        @Test func aWriterStopsWaitingWhenItsPoolFails() async throws {
            try format()
            let writer = try await open().staging.makeWriter(upload: "u", number: 0)
            try await fixture.append(
                try StoreFixture.block([UInt8](repeating: 1, count: 10_000)), to: writer)
            InjectedFaults.set(.hung, below: disk)
            defer { InjectedFaults.set(nil, below: disk) }
            let flush = try await writer.flush()
            workers.fail(with: Offline())
            await #expect(throws: Offline.self) { try await flush.synced.value }
            await writer.abandon()
        }
    #endif
}
