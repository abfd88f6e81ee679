import Foundation
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Testing

@testable import ShardStorage
@testable import StorageTestSupport

/// The directory of root records, also after a process was killed while it wrote there.
struct RootRecordsTests {
    private let fixture: StoreFixture
    private let record: RootRecordFile

    init() throws {
        fixture = try StoreFixture()
        let node = try ListNode.blocks(for: [CID("bafkqaaa")])
        record = RootRecordFile(
            upload: UploadID(high: 1, low: 2), options: try StoreFixture.options("a name"),
            commit: UploadCommit(
                root: try CID("bafkqaaa"), clusterDAG: node.last!.cid, shardCount: 1,
                contentByteCount: 3),
            clusterNodes: node,
            shards: [
                .init(
                    ShardDescription(
                        cid: try CID("bafkqaaa"), blockCount: 1, payloadByteCount: 5,
                        fileByteCount: 300, depth: 1), generation: 0)
            ])
    }

    private var data: String { fixture.directory }

    private func open() throws -> RootRecords {
        try RootRecords(dataDirectory: data, workers: fixture.workers)
    }

    private func names() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: data + "/roots").sorted()
    }

    @Test func aWrittenRecordIsKnownToTheNextProcess() async throws {
        try await open().write(record)
        let reopened = try open()
        #expect(reopened.uploads == [record.upload])
        let name = try #require(try names().first)
        #expect(try FileSystem.loadFile(data + "/roots/" + name) == record.encoded)
    }

    @Test func aRecordIsReadAsItWasWritten() async throws {
        try await open().write(record)
        #expect(try open().load(record.upload) == record)
    }

    /// The list of its shards is longer than any block of data.
    @Test func aRecordOfFortyThousandShardsIsReadAsItWasWritten() throws {
        var record = record
        record.shards = try (0..<40_000).map { number in
            let cid = try "\(number)".utf8CString.withUnsafeBytes {
                try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, $0)
            }
            return .init(
                ShardDescription(
                    cid: cid, blockCount: 400, payloadByteCount: 99 << 20, fileByteCount: 100 << 20,
                    depth: 2), generation: number)
        }
        record.clusterNodes = try ListNode.blocks(for: record.shards.map(\.description.cid))
        record.commit.clusterDAG = try #require(record.clusterNodes.last?.cid)
        record.commit.shardCount = 40_000
        #expect(try RootRecordFile(decoding: record.encoded) == record)
    }

    /// Some bytes say what others say, too.
    @Test func noDamagedRecordIsTakenForAnother() {
        for index in record.encoded.indices {
            var changed = record.encoded
            changed[index] ^= 1
            let read = try? RootRecordFile(decoding: changed)
            #expect(read == nil || read == record, "byte \(index)")
        }
    }

    @Test func aRemovedRecordLeavesNothing() async throws {
        let records = try open()
        try await records.write(record)
        try await records.remove(record.upload)
        #expect(records.uploads.isEmpty)
        #expect(try names() == [])
    }

    @Test func aRecordThatNeverCameToItsPlaceIsRemovedAtTheNextStart() async throws {
        try await open().write(record)
        let unfinished = "\(UploadID(high: 3, low: 4)).car.new"
        try Data(record.encoded).write(to: URL(fileURLWithPath: data + "/roots/" + unfinished))
        let reopened = try open()
        #expect(reopened.uploads == [record.upload])
        #expect(try names() == ["\(record.upload).car"])
    }

    @Test func filesOfOthersStay() throws {
        try FileSystem.makeDirectory(data + "/roots")
        try Data("notes".utf8).write(to: URL(fileURLWithPath: data + "/roots/notes.new"))
        #expect(try open().uploads.isEmpty)
        #expect(try names() == ["notes.new"])
    }
}
