import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import NIOCore
import Testing

@testable import ShardReading
@testable import ingestd

@Suite(.serialized) struct FileWalkTests {
    @Test func aFileWithManyNamesIsWalkedOnce() async throws {
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            let file = try archive.file(
                (100..<400).map { try archive.raw("\($0)") }, partByteCount: 3)
            let root = try archive.directory((100..<200).map { ("\($0)", file) })
            _ = try await Team(api).store(archive.bytes(roots: [root]), "format=car")
            let reader = api.daemon.reader
            let pin = try #require(try await api.daemon.peer.driver.read { $0.root(root) })
            var visitCount = 0
            let index = try await reader.indexes.derived(root: root, layout: pin.upload)
            let walk = SkeletonWalk(index, shards: reader.shards) { _ in
                visitCount += 1
                return .readable
            } report: { _, cid, _, _ in
                Issue.record("\(cid) is reported as damaged")
            }
            #expect(try await walk.run(root, at: TreePath([])).fileCount == 100)
            #expect(visitCount == 302)
        }
    }

    @Test func theUnavailableFilesOfTooDeepATreeEndWithTheCause() async throws {
        final class Collector: ResponseBodyWriter {
            var text = ""

            func write(_ buffer: ByteBuffer) async throws { text += String(buffer: buffer) }
            func finish(_ trailingHeaders: HTTPFields?) async throws {}
        }
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            var root = try archive.raw("x")
            for _ in 0..<2100 { root = try archive.directory([("d", root)]) }
            _ = try await Team(api).store(archive.bytes(roots: [root]), "format=car")
            let response = try await api.respond(
                .get, "/pins/\(root)/unavailable?without=\(api.daemon.peer.id)")
            let collector = Collector()
            await #expect(throws: DAGReadError.self) { try await response.body.write(collector) }
            let error = try JSONBody.decode(ErrorDocument.self, from: Array(collector.text.utf8))
            #expect(error.status == 400 && error.message.contains("2048"))
        }
    }
}
