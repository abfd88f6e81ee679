import Foundation
import IngestAPI
import S3Protocol
import Testing

struct SignatureTests {
    @Test(arguments: RecordedRequest.all)
    func onlyTheRightSecretVerifies(request: RecordedRequest) throws {
        #expect(
            try RequestSignature(of: request.head())?.accessKey == RecordedRequest.file.accessKey)
        try request.verify()
        #expect(failure { try request.verify(secret: "other") } == .signatureDoesNotMatch)
    }

    @Test(arguments: RecordedRequest.all)
    func aChangedTargetOrHostIsRefused(request: RecordedRequest) {
        var (moved, rehosted) = (request, request)
        moved.target = "/x" + request.target
        rehosted.headers["Host"] = "localhost:9001"
        #expect(failure { try moved.verify() } == .signatureDoesNotMatch)
        #expect(failure { try rehosted.verify() } == .signatureDoesNotMatch)
    }

    @Test func anUnsignedAmazonHeaderIsRefused() {
        var request = RecordedRequest.presigned
        request.headers["x-amz-copy-source"] = "private/key"
        #expect(failure { try request.verify() } == .accessDenied)
    }

    @Test func aSignedHeaderIsValidForFifteenMinutes() {
        var request = RecordedRequest.all[0]
        request.headers["Authorization"]? += ", Expires=99999"
        #expect(failure { try request.verify(after: 900) } == nil)
        #expect(failure { try request.verify(after: 901) } == .requestTimeTooSkewed)
        #expect(failure { try request.verify(after: -901) } == .requestTimeTooSkewed)
    }

    @Test func aPresignedURLExpires() {
        #expect(failure { try RecordedRequest.presigned.verify(after: 3600) } == nil)
        #expect(failure { try RecordedRequest.presigned.verify(after: 3601) } == .accessDenied)
    }

    @Test func presigningGivesBotocoresURL() throws {
        let (request, file) = (RecordedRequest.presigned, RecordedRequest.file)
        let target = try Signer.presignedTarget(
            method: "GET", host: "localhost:9000", path: Array("/photos/\(request.key)".utf8),
            keys: KeyPair(accessKey: file.accessKey, secret: file.secret), region: "eu-west-1",
            time: request.time(), validSeconds: 3600)
        #expect(Set(target.split(separator: "&")) == Set(request.target.split(separator: "&")))
    }

    @Test func aHeaderWithSignatureVersion2IsRefusedWithAdvice() throws {
        let request = try head("GET", "/", ["Authorization": "AWS key:signature"])
        #expect(failure { try RequestSignature(of: request) as Any } == .invalidRequest)
    }

    @Test func aKeyPairDependsOnTheTokenAndTheCluster() {
        func pair(_ digest: UInt8, _ cluster: UInt8) -> KeyPair {
            KeyPair(tokenID: "0a1b2c3d", tokenDigest: [digest], clusterKey: [cluster])
        }
        #expect(KeyPair.tokenID(ofAccessKey: pair(1, 1).accessKey) == "0a1b2c3d")
        #expect(Set([pair(1, 1), pair(1, 2), pair(2, 1)].map(\.secret)).count == 3)
    }

    @Test func timesConvertBetweenNotations() throws {
        let time = try #require(WallTime(signingText: "20240229T235907Z"))
        #expect(time.httpDate == "Thu, 29 Feb 2024 23:59:07 GMT")
        #expect(time.documentText == "2024-02-29T23:59:07.000Z")
        #expect(WallTime(httpDate: time.httpDate)?.signingText == "20240229T235907Z")
    }

    @Test(arguments: [
        ("Sunday, 06-Nov-94 08:49:37 GMT", "19941106T084937Z"),
        ("Thursday, 29-Feb-24 23:59:07 GMT", "20240229T235907Z"),
        ("Sun Nov  6 08:49:37 1994", "19941106T084937Z"),
    ])
    func obsoleteDatesAreRead(text: String, expected: String) {
        #expect(WallTime(httpDate: text)?.signingText == expected)
    }
}
