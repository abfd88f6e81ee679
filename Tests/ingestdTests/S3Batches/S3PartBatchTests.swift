import AsyncSupport
import EditService
import NIOCore
import Pinset
import S3Protocol
import Testing

@testable import S3Server
@testable import ingestd

struct S3PartBatchTests {
    private typealias Gate = OneShot<Void, any Error>

    /// A request that pauses before the last byte of its body, until `end` is resolved.
    private struct PausedPart {
        let number: Int
        let end = Gate()
        let request: Task<BodySummary, any Error>

        static func content(_ number: Int) -> String {
            (0..<6).map { String(repeating: "\(number)\($0)", count: 1 << 19) }.joined()
        }

        init(
            _ number: Int, of upload: MultipartUpload, with importer: FileImporter,
            through writer: PartWriter
        ) async throws {
            let (body, paused) = (ByteBuffer(string: Self.content(number)), Gate())
            self.number = number
            request = Task { [end] in
                defer { paused.resolve(.success(())) }
                return try await writer.write(
                    number, of: upload, byteCount: body.readableBytes, with: importer
                ) { sink in
                    var (rest, hasher) = (body, ContentHasher(nil))
                    body.withUnsafeReadableBytes { hasher.update($0) }
                    try await sink(rest.readSlice(length: body.readableBytes - 1)!)
                    paused.resolve(.success(()))
                    try await end.value()
                    try await sink(rest)
                    return hasher.finish()
                } change: {
                    try upload.change(
                        settingPart: number, to: $0, $1, cidOptions: importer.cidOptions, time: 0)
                }
            }
            try await paused.value()
        }

        func finish() async throws {
            end.resolve(.success(()))
            _ = try await request.value
        }
    }

    /// Starts four parts, of which the last three share a batch. Then completes the object from
    /// those that `body` returns, and compares its content.
    private func withFourParts(
        waitLimit: Duration, _ body: (InProcessAPI, [PausedPart]) async throws -> [PausedPart]
    ) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let id = try await api.signed("POST /data/key?uploads").values(of: "UploadId")[0]
            let store = api.daemon.s3.responder.store
            let bucket = try await store.writableBucket("data", for: nil)
            let upload = try await MultipartUpload.read(id, of: bucket.dataset, in: store) {
                upload, _ in upload
            }
            let destination = try await store.destination(in: bucket, for: nil)
            let importer = FileImporter(
                store: store, destination: destination.inInternalDraft(upload.draft), token: nil)
            let writer = PartWriter(waitLimit: waitLimit...waitLimit)
            var parts: [PausedPart] = []
            for number in 1...4 {
                parts.append(
                    try await PausedPart(number, of: upload, with: importer, through: writer))
            }
            let stored = try await body(api, parts)

            let listed = try await api.signed("GET /data/key?uploadId=\(id)")
            #expect(listed.values(of: "PartNumber") == stored.map { "\($0.number)" })
            var document = ""
            for part in stored {
                let etag = try await part.request.value.etag
                document +=
                    "<Part><PartNumber>\(part.number)</PartNumber><ETag>\(etag)</ETag></Part>"
            }
            try await api.signed(
                "POST /data/key?uploadId=\(id)",
                "<CompleteMultipartUpload>\(document)</CompleteMultipartUpload>")
            let content = stored.map { PausedPart.content($0.number) }.joined()
            let isIntact = try await api.signed("GET /data/key").body == Array(content.utf8)
            #expect(isIntact)
        }
    }

    @Test func onlyConcurrentPartsShareAShard() {
        let now = ContinuousClock.now
        var parts = ConcurrentParts()
        // The first part is alone, and the second 2 is a retry.
        let mayShare = [1, 2, 2, 3].map { parts.begin($0, in: "a", at: now) }
        #expect(mayShare == [false, true, false, true])
        for number in [1, 2, 2, 3] { parts.end(number, in: "a", at: now) }
        let soonAfter = parts.begin(4, in: "a", at: now + .seconds(1))
        parts.end(4, in: "a", at: now + .seconds(1))
        let later = parts.begin(5, in: "a", at: now + .seconds(3))
        #expect(soonAfter && !later)
    }

    @Test func partsShareOneShardAlthoughOneOfThemIsCut() async throws {
        try await withFourParts(waitLimit: .seconds(3600)) { api, parts in
            let before = try await api.daemon.peer.driver.read { $0.shardCount }
            parts[2].end.resolve(.failure(CancellationError()))
            await #expect(throws: CancellationError.self) { try await parts[2].request.value }
            parts[1].end.resolve(.success(()))
            try await parts[3].finish()
            try await parts[1].finish()
            #expect(try await api.daemon.peer.driver.read { $0.shardCount } == before + 1)
            try await parts[0].finish()
            return [parts[0], parts[1], parts[3]]
        }
    }

    @Test func stalledPartsDoNotBlockTheOthersAndAreStoredLater() async throws {
        try await withFourParts(waitLimit: .zero) { _, parts in
            for index in [2, 1, 3, 0] { try await parts[index].finish() }
            return parts
        }
    }

    @Test func aBatchWhosePartsAllFailLeavesNoShard() async throws {
        try await withFourParts(waitLimit: .seconds(3600)) { api, parts in
            let before = try await api.daemon.peer.driver.read { $0.shardCount }
            for part in parts.dropFirst() {
                part.end.resolve(.failure(CancellationError()))
                await #expect(throws: CancellationError.self) { try await part.request.value }
            }
            #expect(try await api.daemon.peer.driver.read { $0.shardCount } == before)
            try await parts[0].finish()
            return [parts[0]]
        }
    }

    @Test func aCorruptPartFailsAlone() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let id = try await api.signed("POST /data/key?uploads").values(of: "UploadId")[0]
            let statuses = try await withThrowingTaskGroup { group in
                for number in 1...5 {
                    group.addTask {
                        let digest = number == 3 ? ["content-md5": "1B2M2Y8AsgTpgAmY7PhCfg=="] : [:]
                        return try await api.trySigned(
                            "PUT /data/key?uploadId=\(id)&partNumber=\(number)",
                            String(repeating: "\(number)", count: 1_200_000), headers: digest
                        ).status
                    }
                }
                return try await group.reduce(into: [Int]()) { $0.append($1) }
            }
            #expect(statuses.sorted() == [200, 200, 200, 200, 400])
            let listed = try await api.signed("GET /data/key?uploadId=\(id)")
            #expect(listed.values(of: "PartNumber") == ["1", "2", "4", "5"])
            try await api.signed("DELETE /data/key?uploadId=\(id)")
            #expect(try await api.draftNames().isEmpty)
        }
    }
}
