import Foundation
import Testing

@testable import S3Protocol

struct BodyTests {
    @Test(arguments: RecordedRequest.uploads, [1, 7, 4096])
    func contentIsExtractedFromAnyPieces(request: RecordedRequest, pieceByteCount: Int) throws {
        let (content, summary) = try request.decode(pieceByteCount: pieceByteCount)
        #expect(content == request.content)
        #expect(summary.byteCount == content.count)
        #expect(
            summary.checksum?.text
                == summary.checksum.flatMap {
                    RecordedRequest.file.checksums[$0.algorithm.rawValue]
                })
    }

    @Test(arguments: RecordedRequest.uploads)
    func aChangedByteIsDetected(request: RecordedRequest) throws {
        var changed = request
        changed.body[150] ^= 1
        let code = try #require(failure { try changed.decode() })
        #expect([.badDigest, .contentSHA256Mismatch, .signatureDoesNotMatch].contains(code))
    }

    @Test(arguments: RecordedRequest.uploads)
    func everyTruncationIsDetected(request: RecordedRequest) {
        // The final empty line carries no information.
        for count in 0..<request.body.count - 2 {
            var cut = request
            cut.body = request.body.prefix(count)
            #expect(failure { try cut.decode() } != nil, "\(count) bytes")
        }
    }

    @Test func aWrongContentMD5IsDetected() throws {
        func finish(_ md5: String) throws -> String {
            let request = try head("PUT", "/b/k", ["Content-MD5": md5])
            var decoder = BodyDecoder(try BodyDescription(request, chain: nil, byteLimit: 1))
            return try decoder.finish().etag
        }
        #expect(try finish("1B2M2Y8AsgTpgAmY7PhCfg==") == "d41d8cd98f00b204e9800998ecf8427e")
        #expect(failure { try finish("AAAAAAAAAAAAAAAAAAAAAA==") } == .badDigest)
        #expect(failure { try finish("AAAA") } == .invalidDigest)
    }

    /// The checksums are those of Python's hashlib.
    @Test(arguments: [
        ("md5", "XUFAKrxLKna5cZ2REBfFkg=="),
        (
            "sha512",
            "m3HSJL1i83hdltRq0+o9czGb+8KJDKra4t/3JRlnPKcjI8PZm6XBHXx6zG4UuMXaDEZjR1wuXDre9G9zvN7AQw=="
        ),
    ])
    func md5AndSHA512ChecksumsAreVerified(name: String, checksum: String) throws {
        let headers = ["x-amz-checksum-" + name: checksum]
        #expect(try receive("hello", "/b/k", headers).checksum?.text == checksum)
        #expect(failure { try receive("jello", "/b/k", headers) } == .badDigest)
    }

    @Test func onlyTheChecksumOfAnEmptyBodyInAQueryIsIgnored() throws {
        let link = "/b/k?x-amz-sdk-checksum-algorithm=CRC32&x-amz-checksum-crc32="
        #expect(try receive("hello", link + "AAAAAA%3D%3D").checksum == nil)
        #expect(failure { try receive("hello", link + "AAAAAQ%3D%3D") } == .badDigest)
        let header = ["x-amz-checksum-crc32": "AAAAAA=="]
        #expect(failure { try receive("hello", "/b/k", header) } == .badDigest)
    }

    private func receive(_ text: String, _ target: String, _ headers: [String: String] = [:]) throws
        -> BodySummary
    {
        let request = try head("PUT", target, headers.merging(["content-length": "5"]) { $1 })
        var decoder = BodyDecoder(try BodyDescription(request, chain: nil, byteLimit: 5))
        _ = try Array(text.utf8).withUnsafeBytes { try decoder.decode($0) }
        return try decoder.finish()
    }

    @Test func anOversizedBodyIsRefusedBeforeItIsRead() throws {
        let request = try head("PUT", "/b/k", ["Content-Length": "\(S3Limits.bodyByteCount + 1)"])
        let code = failure {
            try BodyDescription(request, chain: nil, byteLimit: S3Limits.bodyByteCount)
        }
        #expect(code == .entityTooLarge)
    }

    @Test(arguments: [ChecksumAlgorithm.crc32, .crc32c, .crc64nvme], [0, 1, 17, 299, 300])
    func theCRCsOfPartsCombineToThatOfTheObject(algorithm: ChecksumAlgorithm, cut: Int) throws {
        let content = Array(RecordedRequest.uploads[0].content)
        let parts = try [content[..<cut], content[cut...]].map { part in
            var hasher = ChecksumHasher(algorithm)
            part.withUnsafeBytes { hasher.update($0) }
            return (digest: try #require(Base64.bytes(hasher.finish().text)), byteCount: part.count)
        }
        let combined = Checksum(algorithm, .fullObject, ofParts: parts)
        #expect(combined.text == RecordedRequest.file.checksums[algorithm.rawValue])
    }
}
