import Foundation
import Importer
import IngestAPI
import Multiformats
import PosixIO
import Testing

@testable import IngestClient
@testable import ingest_cli

/// Directories as strangers may make them: the names in them are any bytes.
struct TreeRestorerTests {
    private struct Blocks: BlockSupply {
        var blocks: [CID: [UInt8]] = [:]

        func block(_ cid: CID) async throws -> [UInt8] {
            guard let block = cid.identityData ?? blocks[cid] else {
                throw VerificationError.wrongBytes(cid)
            }
            return block
        }

        func prefix(of cid: CID) -> [UInt8]? { nil }

        func parts(_ items: [BlockList.Item]) -> [BlockList.Part?] {
            items.map { item in blocks[item.cid]?.withUnsafeBytes { item.part(of: $0) } }
        }

        func openArchive(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) -> (
            any SectionStream
        )? { nil }

        mutating func add(_ codec: Codec, _ block: [UInt8]) throws -> CID {
            let cid = try block.withUnsafeBytes {
                try BlockHasher(.sha2_256).cid(version: .v1, codec: codec, $0)
            }
            blocks[cid] = block
            return cid
        }

        mutating func directory(_ entries: [(String, CID)]) throws -> CID {
            var node = DagPBNode(links: [], data: [0x08, 0x01])
            node.links = entries.map { DagPBLink(cid: $1, name: Array($0.utf8), tsize: 1) }
            return try add(.dagPB, node.encoded())
        }

        /// A CID that holds the block it names.
        func inlined(_ cid: CID) throws -> CID {
            let block = blocks[cid] ?? []
            return try block.withUnsafeBytes {
                try BlockHasher(.identity).cid(version: .v1, codec: cid.codec, $0)
            }
        }

        mutating func symlink(_ target: String) throws -> CID {
            let data: [UInt8] = [0x08, 0x04, 0x12, UInt8(target.utf8.count)] + Array(target.utf8)
            return try add(.dagPB, DagPBNode(links: [], data: data).encoded())
        }

        mutating func file(_ text: String) throws -> CID { try add(.raw, Array(text.utf8)) }
    }

    private func restore(_ root: CID, _ blocks: Blocks, in place: TemporaryDirectory) async throws {
        try await TestDownload(blocks).restore(
            root, as: place.path + "/out")
    }

    @Test(arguments: ["../evil", "..", ".", "", "/evil", "a/b", "a\0b"])
    func anEntryThatWouldLeaveTheTargetIsRefusedAndNothingStays(name: String) async throws {
        var blocks = Blocks()
        let root = try blocks.directory([("fine", blocks.file("x")), (name, blocks.file("evil"))])
        let place = try TemporaryDirectory()
        await #expect(throws: VerificationError.self) {
            try await restore(root, blocks, in: place)
        }
        #expect(place.names.isEmpty)
    }

    @Test func aSymlinkIsNotFollowedByALaterEntryOfItsName() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let outside = try TemporaryDirectory()
        let inner = try blocks.directory([("pwned", blocks.file("evil"))])
        let root = try blocks.directory([("x", blocks.symlink(outside.path)), ("x", inner)])
        await #expect(throws: NameCollision.self) { try await restore(root, blocks, in: place) }
        #expect(outside.names.isEmpty)
        #expect(place.names.isEmpty)
    }

    @Test func aSymlinkInAnExistingTargetIsNotFollowed() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let outside = try TemporaryDirectory()
        try FileManager.default.createSymbolicLink(
            atPath: place.path + "/x", withDestinationPath: outside.path)
        let inner = try blocks.directory([("pwned", blocks.file("evil"))])
        let root = try blocks.directory([("x", inner)])
        await #expect(throws: NameTaken.self) {
            try await TestDownload(blocks).restoreEntries(
                root, into: place.path)
        }
        #expect(outside.names.isEmpty)
    }

    @Test func whatIsThereIsNotReplacedAndNothingIsAdded() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        try place.write("kept", "old")
        let root = try blocks.directory([("a", blocks.file("1")), ("kept", blocks.file("new"))])
        await #expect(throws: NameTaken.self) {
            try await TestDownload(blocks).restoreEntries(
                root, into: place.path)
        }
        #expect(place.names == ["kept"])
        #expect(place.text("kept") == "old")
    }

    @Test func aDirectoryThatIsNotCompleteHasNoNameInAnExistingTarget() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let lost = try blocks.file("lost")
        let inner = try blocks.directory([("a", blocks.file("1")), ("b", lost)])
        let root = try blocks.directory([("d", blocks.directory([("deeper", inner)]))])
        blocks.blocks[lost] = nil
        await #expect(throws: VerificationError.self) {
            try await TestDownload(blocks).restoreEntries(
                root, into: place.path)
        }
        #expect(place.names.isEmpty)
        _ = try blocks.file("lost")
        try await TestDownload(blocks).restoreEntries(
            root, into: place.path)
        #expect(place.names == ["d", "d/deeper", "d/deeper/a", "d/deeper/b"])
    }

    @Test func entriesJoinThoseOfDirectoriesThatAreThere() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let root = try blocks.directory([
            ("a", blocks.file("1")),
            ("d", blocks.directory([("deeper", blocks.directory([("b", blocks.file("2"))]))])),
        ])
        try Directory(place.path).createDirectory(Array("d".utf8))
        try Directory(place.path + "/d").createDirectory(Array("deeper".utf8))
        try place.write("d/deeper/old", "old")
        try await TestDownload(blocks).restoreEntries(
            root, into: place.path)
        #expect(place.names == ["a", "d", "d/deeper", "d/deeper/b", "d/deeper/old"])
    }

    /// A repeated name takes the path of two names that a file system folds together.
    @Test(arguments: [false, true])
    func aResumedRunDoesNotTakeASiblingForPartialOutput(isDirectory: Bool) async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let second = try isDirectory ? blocks.directory([]) : blocks.file("second")
        let root = try blocks.directory([("x", blocks.file("first")), ("x", second)])
        let target = place.path
        for _ in 0..<2 {
            await #expect(throws: NameCollision.self) {
                try await TestDownload(blocks, resumes: true)
                    .restoreEntries(root, into: target)
            }
        }
        var omitted: [OmittedPath] = []
        try await TestDownload(blocks, resumes: true) { omitted.append($0) }
            .restoreEntries(root, into: target)
        #expect(omitted.map(\.reason) == [.collision])
        #expect(place.names == ["x"] && place.text("x") == "first")
    }

    @Test func keepGoingOmitsOnlyTheEntriesThatCannotBeCreated() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        try place.write("kept", "old")
        let (file, lost) = (try blocks.file("1"), try blocks.file("lost"))
        let long = String(repeating: "語", count: 90)
        let root = try blocks.directory([
            ("..", file), ("a", file), ("a", lost), ("cbor", blocks.add(.dagCBOR, [0xA0])),
            ("kept", file), ("link", blocks.symlink("a\0b")), (long, file), ("z", file),
        ])
        blocks.blocks[lost] = nil
        var omitted: [String] = []
        try await TestDownload(blocks) { omitted.append("\($0.reason) \($0.path)") }
            .restoreEntries(root, into: place.path)
        #expect(
            omitted == [
                "unsupported ..", "damaged a", "unsupported cbor", "exists kept", "unwritable link",
                "unwritable \(long)",
            ])
        #expect(place.names == ["a", "kept", "z"] && place.text("kept") == "old")
    }

    @Test func aSymlinkIsADestinationOnlyIfTheUserNamesIt() throws {
        let (place, outside) = (try TemporaryDirectory(), try TemporaryDirectory())
        let link = place.path + "/link"
        try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: outside.path)
        // The default name is relative to the working directory, which tests share.
        let relative = String(repeating: "../", count: 64) + link
        #expect(try Destination(nil, defaultName: Array(relative.utf8)).existingDirectory == nil)
        #expect(try Destination(.init(argument: link), defaultName: [120]).existingDirectory != nil)
        withExtendedLifetime((place, outside)) {}
    }

    @Test func aTreeAppearsWhole() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let inner = try blocks.directory([("b", blocks.file("two"))])
        let root = try blocks.directory([
            ("a", blocks.file("one")), ("d", inner), ("l", blocks.symlink("d/b")),
        ])
        try await restore(root, blocks, in: place)
        #expect(place.names == ["out", "out/a", "out/d", "out/d/b", "out/l"])
        #expect(place.text("out/l") == "two")
    }

    @Test func anInlinedDirectoryHasAllItsEntries() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let empty = try blocks.inlined(blocks.file(""))
        let inner = try blocks.directory([("a", empty), ("b", empty)])
        let root = try blocks.directory([("d", blocks.inlined(inner)), ("e", empty)])
        try await restore(blocks.inlined(root), blocks, in: place)
        #expect(place.names == ["out", "out/d", "out/d/a", "out/d/b", "out/e"])
    }

    @Test func anInlinedFileOfSeveralBlocksIsWhole() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let chunks = try ["one", "two"].map { try blocks.file($0) }
        var node = DagPBNode(links: [], data: [0x08, 0x02, 0x18, 0x06, 0x20, 0x03, 0x20, 0x03])
        node.links = chunks.map { DagPBLink(cid: $0, name: [], tsize: 3) }
        let file = try blocks.add(.dagPB, node.encoded())
        let root = try blocks.directory([("f", blocks.inlined(file))])
        try await restore(root, blocks, in: place)
        #expect(place.text("out/f") == "onetwo")
    }

    @Test func aSymlinkTargetWithANulIsRefused() async throws {
        var blocks = Blocks()
        let root = try blocks.directory([("l", blocks.symlink("a\0b"))])
        let place = try TemporaryDirectory()
        await #expect(throws: IOError.self) { try await restore(root, blocks, in: place) }
        #expect(place.names.isEmpty)
    }

    @Test func aMissingBlockLeavesNothingBehind() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        let missing = try blocks.file("missing")
        let root = try blocks.directory([("a", blocks.file("one")), ("b", missing)])
        blocks.blocks[missing] = nil
        await #expect(throws: VerificationError.self) {
            try await restore(root, blocks, in: place)
        }
        #expect(place.names.isEmpty)
    }

    @Test func storedModesAreTakenWithoutTheirSpecialBits() async throws {
        var blocks = Blocks()
        let place = try TemporaryDirectory()
        // Type file, Data "x", size 1, mode 06755, mtime 1.
        let data: [UInt8] = [8, 2, 18, 1, 120, 24, 1, 56, 0xED, 0x1B, 66, 2, 8, 1]
        let root = try blocks.add(.dagPB, DagPBNode(links: [], data: data).encoded())
        try await restore(root, blocks, in: place)
        let status = try #require(try FileSystem.loadStatus(place.path + "/out"))
        #expect(status.permissions == 0o755)
        #expect(status.modifiedSeconds == 1)
    }
}
