import Multiformats
import Pinset
import PosixIO
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

/// Shard files that were collected from several peers, or deleted from a running one.
struct ShardSelectionTests {
    private let fixture: StoreFixture
    private let staged: StagedShard

    init() async throws {
        let fixture = try StoreFixture()
        self.fixture = fixture
        staged = try await fixture.stage([StoreFixture.block([UInt8](repeating: 7, count: 5000))])
    }

    @Test(arguments: 0..<3, [false, true])
    func theOnlyIntactReplicaIsKept(intact: Int, generationsDiffer: Bool) throws {
        let bytes = try FileSystem.loadFile(staged.path)
        var corrupt = bytes
        corrupt[bytes.count / 2] ^= 1
        var directory = try ShardDirectory(renumbering: fixture.directory + "/rescue")
        for number in 0..<3 {
            let folder = fixture.directory + "/peer\(number)"
            try FileSystem.makeDirectory(folder)
            try FileSystem.saveFile(
                "\(folder)/\(staged.cid).\(generationsDiffer ? number : 0)-0.car",
                number == intact ? bytes : corrupt)
            try directory.addAll(in: folder)
        }
        let description = ShardDescription(
            cid: staged.cid, blockCount: staged.blockCount,
            payloadByteCount: staged.payloadByteCount, fileByteCount: staged.fileByteCount,
            depth: staged.depth)
        _ = try ShardSelection(
            [staged.cid: description], in: &directory, workspace: fixture.directory + "/work")
        let kept = try directory.files[staged.cid]?.map { try FileSystem.loadFile($0.path) }
        #expect(kept == [bytes])
        #expect(directory.duplicates.count == 2)
    }

    @Test func aDeletedFileIsSuspectedAndNoLongerReadThroughItsOpenDescriptor() throws {
        let (store, copy) = (fixture.store, ShardCopyID(shard: staged.cid, generation: 0))
        try store.install(staged, generation: 0)
        let path = try #require(try store.file(of: copy)?.path)
        #expect(try store.noteMissingFiles() == 0)
        try FileSystem.removeFile(path)
        #expect(try store.noteMissingFiles() == 1)
        #expect(store.suspectCopies == [copy])
        #expect(throws: IOError.self) { try store.file(of: copy) }
        #expect(try store.noteMissingFiles() == 0)
    }

    @Test func settingAFileAsideReplacesNoOther() throws {
        let (store, copy) = (fixture.store, ShardCopyID(shard: staged.cid, generation: 0))
        try store.install(staged, generation: 0)
        let folder = fixture.directory + "/aside"
        try FileSystem.makeDirectory(folder)
        try FileSystem.saveFile("\(folder)/\(staged.cid).0-0.car", [1])
        try store.setAside([copy], in: folder)
        #expect(try FileSystem.loadNames(ifPresent: folder).count == 2)
    }
}
