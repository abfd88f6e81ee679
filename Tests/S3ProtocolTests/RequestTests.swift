import Foundation
import IngestAPI
import Testing

@testable import S3Protocol

struct RequestTests {
    @Test(arguments: RecordedRequest.all)
    func callsAreClassifiedAsBotocoreNamesThem(recorded: RecordedRequest) throws {
        let request = try S3Request(recorded.head(), domains: ["localhost"])
        #expect(request.operation.name == recorded.operation)
        #expect(request.bucket == (request.operation == .listBuckets ? "" : "photos"))
        #expect(request.key == Array(recorded.key.utf8))
    }

    @Test(arguments: [
        "PUT /b?cors", "PUT /b?versioning", "DELETE /b?policy", "DELETE /b/k?annotation",
        "GET /b/k?annotation&annotationName=a", "DELETE /b?acl",
        "PUT /b/k?retention", "GET /b?lifecycle", "POST /b?metadataTable", "POST /b/k?select",
        "PUT /b/k?partNumber=1", "PUT /b/k?x-amz-acl=public-read",
    ])
    func unsupportedCallsAreNotTakenForOthers(line: String) {
        let words = line.split(separator: " ").map(String.init)
        #expect(failure { try S3Request(head(words[0], words[1]), domains: []) } == .notImplemented)
    }

    @Test(arguments: [
        "x-amz-server-side-encryption", "x-amz-acl", "x-amz-grant-read", "x-amz-object-lock-mode",
        "x-amz-storage-class", "x-amz-if-match-size", "x-amz-write-offset-bytes",
        "x-amz-checksum-xxhash3", "content-range",
    ])
    func headersThatChangeTheMeaningAreRefused(name: String) {
        let code = failure { try S3Request(head("PUT", "/b/k", [name: "1"]), domains: []) }
        #expect(code == .notImplemented)
    }

    @Test(arguments: [
        ("object-annotation-directive", "EXCLUDE"), ("storage-class", "REDUCED_REDUNDANCY"),
        ("object-lock-legal-hold", "OFF"), ("server-side-encryption-bucket-key-enabled", "false"),
        ("object-lock-event-hold", "OFF"), ("bucket-namespace", "global"),
        ("grant-read", ""), ("mfa", "device 1"),
    ])
    func headersThatChangeNothingAreAccepted(name: String, value: String) throws {
        let request = try S3Request(head("PUT", "/b/k", ["x-amz-" + name: value]), domains: [])
        #expect(request.operation == .putObject)
    }

    @Test(arguments: ["a//b", "/a", "a/../b", ".", "a/\0", "/"])
    func keysThatAreNoPathsAreRefused(key: String) {
        #expect(failure { try ObjectKey(Array(key.utf8)) } == .invalidArgument)
    }

    @Test func aBucketNameHasSeveralReadingsAsAVersion() {
        let readings = BucketName.versionReadings(of: "a--b--7").map { "\($0)@\($1)" }
        #expect(readings == ["a--b@7", "a@b--7"])
        #expect(["abc", "a.b-c"].allSatisfy(BucketName.isValid))
        #expect(
            !["ab", "Abc", "a..b", "a_b", "abc-", "1.2.3.4"].contains(where: BucketName.isValid))
    }

    @Test func anETagConditionOverridesADate() throws {
        let (time, earlier) = (WallTime(seconds: 1000), WallTime(seconds: 999).httpDate)
        func allows(_ headers: [String: String]) throws -> Bool {
            try Conditions(head("GET", "/b/k", headers)).allowRead(etag: "e", modified: time)
        }
        #expect(try allows(["If-Match": "\"x\", \"e\"", "If-Unmodified-Since": earlier]))
        #expect(try !allows(["If-None-Match": "e", "If-Modified-Since": earlier]))
        #expect(try !allows(["If-Modified-Since": time.httpDate]))
        #expect(failure { try allows(["If-Unmodified-Since": earlier]) } == .preconditionFailed)
    }

    @Test func attributesSurviveStorage() throws {
        let headers = [
            "Content-Encoding": "gzip, aws-chunked", "X-Amz-Meta-Cid": "x", "x-amz-meta-e": "",
        ]
        var attributes = try ObjectAttributes(of: head("PUT", "/b/k", headers))
        #expect(attributes.headers == ["content-encoding": "gzip", "x-amz-meta-e": ""])
        attributes.etag = "e-2"
        attributes.checksum = Checksum(.sha1, text: "AA==-2")
        attributes.parts = PartTable.fitting([.init(byteCount: 5, checksum: "AA==")])
        #expect(ObjectAttributes(stored: attributes.stored) == attributes)
    }

    @Test func theTableOfManyPartsKeepsTheirSizes() throws {
        let parts = (1...10_000).map { PartTable.Part(byteCount: 10, checksum: "c\($0)") }
        let table = try #require(PartTable.fitting(parts))
        #expect(table.stored == "10000:10")
        #expect(table.range(ofPart: 3) == 20..<30)
    }

    @Test func metadataInAQueryCannotAddHeaders() {
        let code = failure { try ObjectAttributes(of: head("PUT", "/b/k?x-amz-meta-a=b%0D%0Ac:d")) }
        #expect(code == .invalidArgument)
    }
}
