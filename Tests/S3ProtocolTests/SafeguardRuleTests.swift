import Testing

@testable import S3Protocol

struct SafeguardRuleTests {
    private func code(_ line: String, _ headers: [String: String]) -> S3Error.Code? {
        let words = line.split(separator: " ").map(String.init)
        return failure { try S3Request(head(words[0], words[1], headers), domains: []) }
    }

    @Test(arguments: S3Operation.allCases.filter { !$0.isRead })
    func noWriteIgnoresASafeguardOfAnotherProtocol(operation: S3Operation) throws {
        let names = ["Content-Digest", "Repr-Digest", "Digest", "X-Checksum-Sha1", "Upload-Length"]
        for headers in names.map({ [$0: "1"] }) + [["Trailer": "Content-Digest"]] {
            let head = try head("PUT", "/b/k", headers)
            let code = failure { try SafeguardRules.check(head, of: operation, isForm: false) }
            #expect(code == .notImplemented, "\(headers)")
        }
    }

    @Test(arguments: [
        "DELETE /b", "PUT /b", "POST /b", "POST /b?delete", "PUT /b/k?tagging",
        "DELETE /b/k?tagging", "PUT /b/k?acl", "PUT /b/k?uploadId=u&partNumber=1",
        "DELETE /b/k?uploadId=u",
    ])
    func aCallThatChecksNoConditionRefusesThem(line: String) {
        #expect(code(line, [:]) == nil)
        for name in ["If-Match", "If-None-Match", "If-Unmodified-Since"] {
            #expect(code(line, [name: "*"]) == .notImplemented, "\(name)")
        }
    }

    @Test(arguments: ["DELETE /b/k", "POST /b/k?uploads", "POST /b", "DELETE /b"])
    func aCallThatVerifiesNoBodyRefusesItsChecksum(line: String) {
        #expect(code(line, ["Content-MD5": "HLJR7A1WjeapKbUgxK7Y0Q=="]) == .notImplemented)
        #expect(code(line, ["x-amz-checksum-crc32": "O4unxw=="]) == .notImplemented)
        #expect(code(line, ["Content-MD5": "1B2M2Y8AsgTpgAmY7PhCfg=="]) == nil)
    }

    @Test func aWriteRefusesADateThatItCannotCompare() {
        #expect(code("PUT /b/k", ["If-Unmodified-Since": "yesterday"]) == .invalidArgument)
        #expect(code("PUT /b/k", ["If-Unmodified-Since": "Thu, 01 Jan 1970 00:00:00 GMT"]) == nil)
        #expect(code("GET /b/k", ["If-Unmodified-Since": "yesterday"]) == nil)
    }
}
