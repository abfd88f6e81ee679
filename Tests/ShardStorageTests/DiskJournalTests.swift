import PosixIO
import ShardPlanner
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

/// A power failure is imitated by deleting or truncating the files that were not synced.
struct DiskJournalTests {
    private let fixture: StoreFixture
    private var journal: DiskJournal { fixture.store.journal }
    private var journalPath: String { fixture.directory + "/" + DiskJournal.fileName }

    init() throws {
        fixture = try StoreFixture()
        try FileSystem.makeDirectory(fixture.directory + "/roots")
        journal.enable()
    }

    private func path(_ name: String) -> String { "\(fixture.directory)/roots/\(name)" }

    private func replayed(_ name: String) throws -> [UInt8]? {
        try DiskJournal.replay(in: fixture.directory)
        return try FileSystem.loadStatus(path(name)).map { _ in try FileSystem.loadFile(path(name))
        }
    }

    private func installShard() async throws -> ShardCopyID {
        let block = try StoreFixture.block("block")
        let writer = try await fixture.store.staging.makeBufferedWriter(upload: "u", number: 0)
        try await fixture.append(block, to: writer)
        let list = ListNodeBuilder()
        _ = try list.append(block.cid)
        let staged = try await writer.seal(listNodes: list.finish().blocks)
        try fixture.store.install(staged, generation: 0)
        return ShardCopyID(shard: staged.cid, generation: 0)
    }

    @Test func theJournalOfASmallDiskStaysSmall() throws {
        journal.limitGrowth(forCapacity: 32 << 20)
        let contents = [UInt8](repeating: 1, count: 100_000)
        for number in 0..<20 { try journal.save(contents, as: path("\(number)")) }
        #expect(try FileSystem.loadStatus(journalPath)?.byteCount == 512 << 10)
        for number in 0..<20 { #expect(try replayed("\(number)") == contents) }
    }

    @Test func anEntryHasTheDocumentedLayout() {
        let bytes = JournalEntry(name: "roots/a", contents: [7, 8]).encoded(epoch: 0x0102)
        let numbers: [UInt8] = [1, 1, 2, 1, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 2, 0, 0, 0]
        let body = Array("ingwal".utf8) + numbers + Array("roots/a".utf8) + [7, 8]
        let checksum = withUnsafeBytes(of: XXH64.hash(body).littleEndian, Array.init)
        #expect(bytes == body + checksum + [UInt8](repeating: 0, count: 4096 - 41))
    }

    @Test func aReplayRestoresTheLatestContentsAndRepeatsRemovals() throws {
        for name in ["lost", "torn", "removed"] { try journal.save([1], as: path(name)) }
        try journal.save([2, 3], as: path("torn"))
        try journal.remove(path("removed"))
        try FileSystem.removeFile(path("lost"))
        for name in ["torn", "removed"] { try FileSystem.saveFile(path(name), []) }
        #expect(try replayed("lost") == [1])
        #expect(try replayed("torn") == [2, 3])
        #expect(try replayed("removed") == nil)
    }

    @Test func aBatchIsReplayedAndAFailedOneLeavesNoFile() throws {
        // A directory in the place of the first file makes its rename fail.
        try FileSystem.makeDirectory(path("a") + "/inside")
        #expect(throws: IOError.self) { try journal.save([(path("a"), [1]), (path("b"), [2])]) }
        #expect(try FileSystem.loadNames(ifPresent: fixture.directory + "/roots") == ["a"])

        let large = [UInt8](repeating: 3, count: DiskJournal.fileByteLimit + 1)
        try journal.save([(path("c"), [1]), (path("large"), large), (path("b"), [2])])
        for name in ["b", "c"] { try FileSystem.removeFile(path(name)) }
        #expect(try ["b", "c", "large"].map(replayed) == [[2], [1], large])
    }

    @Test(arguments: [false, true])
    func aCheckpointLeavesNoContentInTheJournal(afterRestart: Bool) throws {
        try journal.save([1], as: path("first"))
        try journal.save([UInt8](repeating: 2, count: 600_000), as: path("secret"))
        try afterRestart ? DiskJournal.replay(in: fixture.directory) : journal.checkpoint()
        let isErased = try FileSystem.loadFile(journalPath).allSatisfy { $0 == 0 }
        #expect(isErased)
    }

    @Test func aTornEntryEndsTheReplay() throws {
        try journal.save([1], as: path("a"))
        try journal.save([UInt8](repeating: 2, count: 5000), as: path("a"))
        try FileDescriptor(journalPath, for: .update).writeAll([0], at: 2 * 4096)
        #expect(try replayed("a") == [1])
    }

    @Test func entriesFromBeforeACheckpointAreNotReplayed() throws {
        for name in ["a", "b"] { try journal.save([1], as: path(name)) }
        try journal.checkpoint()
        #expect(journal.isEmpty)
        try journal.remove(path("b"))
        try journal.save([2], as: path("c"))
        #expect(try replayed("b") == nil)
    }

    @Test func aReplayDoesNotUndoAFileThatBypassedTheJournal() throws {
        let large = [UInt8](repeating: 2, count: DiskJournal.fileByteLimit + 1)
        try journal.save([1], as: path("replaced"))
        try journal.save(large, as: path("replaced"))
        try journal.save([1], as: path("recreated"))
        try journal.remove(path("recreated"))
        journal.disable()
        try journal.save([3], as: path("recreated"))
        #expect(try replayed("replaced") == large)
        #expect(try replayed("recreated") == [3])
    }

    @Test func aShardIsRestoredUnderItsCurrentNameOnly() async throws {
        let (store, copy) = (fixture.store, try await installShard())
        let first = try #require(store.path(of: copy))
        let bytes = try FileSystem.loadFile(first)
        #expect(try JournalFile(journalPath).loadEntries().map(\.contents) == [bytes])
        let renewed = try #require(store.path(of: try store.renew(copy, generation: 2)))
        try DiskJournal.replay(in: fixture.directory)
        #expect(try FileSystem.loadNames(ifPresent: store.directory).count == 1)
        #expect(try FileSystem.loadFile(renewed) == bytes)
    }

    @Test func aDroppedShardIsNotRestored() async throws {
        let (store, copy) = (fixture.store, try await installShard())
        _ = store.release(copy)
        #expect(try store.removeCopies(of: copy.shard, droppedAs: 1) {})
        try DiskJournal.replay(in: fixture.directory)
        #expect(try FileSystem.loadNames(ifPresent: store.directory).isEmpty)
    }

    @Test func nothingIsJournaledUntilItIsEnabled() throws {
        let other = try StoreFixture()
        try other.store.journal.save([1], as: other.store.directory + "/a")
        #expect(try FileSystem.loadStatus(other.directory + "/" + DiskJournal.fileName) == nil)
    }

    @Test func aNewerFormatIsRefused() throws {
        try journal.save([1], as: path("a"))
        try FileDescriptor(journalPath, for: .update).writeAll([2], at: 6)
        #expect(throws: UnsupportedJournal.self) { try replayed("a") }
    }

    @Test func concurrentWritersFillTheJournalSeveralTimes() async throws {
        let workers = try WorkerPool(name: "writers", threadCount: 4)
        defer { workers.shutDown() }
        let writers = (0..<4).map { [journal] number in
            workers.start { [path = path("\(number)")] in
                for round: UInt8 in 1...10 {
                    try journal.save([UInt8](repeating: round, count: 900_000), as: path)
                }
            }
        }
        for writer in writers { try await writer.value() }
        #expect(try #require(try FileSystem.loadStatus(journalPath)).byteCount <= 16 << 20)
        for number in 0..<4 { #expect(try replayed("\(number)")?.last == 10) }
    }

    @Test func aCheckpointKeepsTheEntriesOfAnUnmountedDisk() throws {
        try journal.save([1], as: path("a"))
        try FileSystem.rename(fixture.directory, to: fixture.directory + ".away")
        #expect(throws: IOError.self) { try journal.checkpoint() }
        try FileSystem.rename(fixture.directory + ".away", to: fixture.directory)
        try FileSystem.removeFile(path("a"))
        #expect(try replayed("a") == [1])
    }

    #if DEBUG
        @Test func aFailedCheckpointWritesItsFilesAgain() throws {
            try journal.save([1], as: path("a"))
            InjectedFaults.set(.errors, below: path("a"))
            #expect(throws: IOError.self) { try journal.checkpoint() }
            InjectedFaults.set(nil, below: path("a"))
            try FileSystem.saveFile(path("a"), [])
            try journal.checkpoint()
            #expect(try FileSystem.loadFile(path("a")) == [1])
        }

        @Test func aJournalThatCannotBeWrittenIsBypassed() throws {
            try journal.save([1], as: path("a"))
            InjectedFaults.set(.full, below: journalPath)
            defer { InjectedFaults.set(nil, below: journalPath) }
            try journal.save([2], as: path("a"))
            #expect(try replayed("a") == [2])
        }
    #endif
}
