import Importer
import Multiformats
import NIOCore
import Spill
import Testing

@testable import IngestServer
@testable import UploadService

/// What of an answer waits in memory, and what elsewhere.
struct AnswerLinesTests {
    private let cid: CID

    init() throws { cid = try CID("bafkqaaa") }

    private func entry(_ number: Int, pathByteCount: Int) -> ImportedEntry {
        ImportedEntry(
            path: Array("\(number)/".utf8) + [UInt8](repeating: 97, count: pathByteCount), cid: cid,
            cumulativeByteCount: 1, fileByteCount: 1, kind: .file)
    }

    private func drain(_ spool: ResponseSpool, into output: inout ByteBuffer) throws {
        while let part = try spool.take() {
            #expect(part.readableBytes <= 1 << 20)
            output.writeImmutableBuffer(part)
        }
    }

    @Test(arguments: [true, false])
    func outputIsTheSameHoweverLateItIsRead(streams: Bool) throws {
        let outputs = try [1, 150, 1000].map { (interval: Int) throws -> ByteBuffer in
            let spool = ResponseSpool(scratch: MemoryScratch())
            let lines = AnswerLines(dialect: .cluster, streams: streams, spool: spool)
            var output = ByteBuffer()
            for number in 1...350 {
                try lines.add(entry(number, pathByteCount: 10_000), allocations: [])
                if number.isMultiple(of: interval) { try drain(spool, into: &output) }
            }
            lines.closeWith(UploadResult(entry: entry(0, pathByteCount: 1), reuse: nil))
            try drain(spool, into: &output)
            #expect(lines.tail.readableBytes < 64 << 10)
            output.writeImmutableBuffer(lines.tail)
            return output
        }
        #expect(outputs[0].readableBytes > 3_500_000)
        #expect(Set(outputs).count == 1)
    }

    @Test func spoolLimitGrowsWithTheRequest() throws {
        let spool = ResponseSpool(scratch: MemoryScratch(), fileByteLimit: 1 << 20)
        let mebibyte = [UInt8](repeating: 1, count: 1 << 20)
        for _ in 0..<2 { try spool.append(mebibyte) }
        #expect(throws: Problem.self) { try spool.append(mebibyte) }
        spool.raiseLimit(forRequestBytes: 1 << 20)
        try spool.append(mebibyte)
        var output = ByteBuffer()
        try drain(spool, into: &output)
        #expect(output.readableBytes == 3 << 20)
    }
}
