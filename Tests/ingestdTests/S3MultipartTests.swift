import Foundation
import IngestAPI
import PeerRuntime
import Pinset
import S3Protocol
import Testing

@testable import ingestd

struct S3MultipartTests {
    private static let part = 5 << 20

    /// Text in which no two chunks are equal.
    private static func text(_ byteCount: Int, seed: Int) -> String {
        let lines = (0...byteCount / 4096).map {
            "\(seed) \($0)" + String(repeating: ".", count: 4096)
        }
        return lines.joined().utf8.prefix(byteCount).lossyText
    }

    @Test(
        arguments: [
            "profile=unixfs-v0-2015", "profile=unixfs-v1-2025&max-file-links=3", "trickle=true",
            "chunker=buzhash",
        ],
        [[part, 2_000_000], [part + 1, 10], [300_000], [0]])
    func aCompletedUploadHasTheCIDOfAnAdd(options: String, sizes: [Int]) async throws {
        try await InProcessAPI.run { api in
            let parts = sizes.enumerated().map { Self.text($1, seed: $0) }
            try await api.addTree(["added": parts.joined()], "name=data&\(options)")
            let id = try await api.signed("POST /data/parts?uploads").values(of: "UploadId")[0]
            var listed = ""
            for (index, part) in parts.enumerated().reversed() {
                let reply = try await api.signed(
                    "PUT /data/parts?uploadId=\(id)&partNumber=\(index + 1)", part)
                listed =
                    "<Part><PartNumber>\(index + 1)</PartNumber><ETag>\(reply.header("etag")!)</ETag></Part>"
                    + listed
            }
            try await api.signed(
                "POST /data/parts?uploadId=\(id)",
                "<CompleteMultipartUpload>\(listed)</CompleteMultipartUpload>")
            #expect(try await api.draftNames() == ["s3"])
            let (added, completed) = (
                try await api.signed("HEAD /data/added"), try await api.signed("GET /data/parts")
            )
            #expect(completed.header("x-amz-meta-cid") == added.header("x-amz-meta-cid"))
            #expect(completed.body.elementsEqual(parts.joined().utf8))
        }
    }

    @Test(arguments: ["profile=unixfs-v0-2015", "profile=unixfs-v1-2025"])
    func aCopyHasTheCIDOfAnUploadAndOutlivesItsSource(options: String) async throws {
        try await InProcessAPI.run { api in
            let content = Self.text(2_500_000, seed: 0)
            try await api.addTree(["a": content], "name=source&\(options)")
            try await api.signed("PUT /data")
            try await api.signed("PUT /data/copy", headers: ["x-amz-copy-source": "/source/a"])
            try await api.perform(.delete, "/catalog/source")
            let copy = try await api.signed("GET /data/copy")
            #expect(copy.body.elementsEqual(content.utf8))
            let uploaded = try await api.signed("PUT /data/uploaded", content)
            #expect(copy.header("x-amz-meta-cid") == uploaded.header("x-amz-meta-cid"))
        }
    }

    @Test func anUploadOfOneSmallPartTakesOneCommandForEachWriteAndItsDiscard() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            var commandCounts: [UInt64] = []
            // On a slow machine, a spare upload can expire between two writes.
            for number in 0..<20 where commandCounts.last != 4 {
                let before = api.daemon.peer.driver.position.applied.rawValue
                let key = "/data/\(number)"
                let id = try await api.signed("POST \(key)?uploads").values(of: "UploadId")[0]
                let reply = try await api.signed("PUT \(key)?uploadId=\(id)&partNumber=1", key)
                let etag = try #require(reply.header("etag"))
                try await api.signed(
                    "POST \(key)?uploadId=\(id)",
                    "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                        + "<ETag>\(etag)</ETag></Part></CompleteMultipartUpload>")
                commandCounts.append(api.daemon.peer.driver.position.applied.rawValue - before)
            }
            #expect(commandCounts.last == 4, "\(commandCounts)")
        }
    }

    @Test func anAbandonedUploadExpires() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let id = try await api.signed("POST /data/a?uploads").values(of: "UploadId")[0]
            try await api.signed("PUT /data/a?uploadId=\(id)&partNumber=7", "part")
            try await api.runS3Workers(after: 6 * 86400)
            #expect(
                try await api.signed("GET /data/a?uploadId=\(id)").values(of: "PartNumber") == ["7"]
            )
            try await api.runS3Workers(after: 8 * 86400)
            #expect(
                try await api.trySigned("PUT /data/a?uploadId=\(id)&partNumber=1").s3Code
                    == "NoSuchUpload")
            #expect(try await api.draftNames().isEmpty)
        }
    }
}
