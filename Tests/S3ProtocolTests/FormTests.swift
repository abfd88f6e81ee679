import IngestAPI
import Testing

@testable import S3Protocol

struct FormTests {
    private static let content = "line\r\n--\r\n--bx\r\n-"

    private func body(_ fields: [(String, String)]) -> [UInt8] {
        let parts = fields.map {
            "--b\r\nContent-Disposition: form-data; name=\"\($0)\"; filename=\"C:\\d\\f.txt\"\r\n\r\n\($1)\r\n"
        }
        return Array((parts.joined() + "--b--").utf8)
    }

    private func decode(_ body: [UInt8], pieceByteCount: Int = 1 << 20) throws -> (PostForm, String)
    {
        var decoder = try FormDecoder(contentType: "multipart/form-data; boundary=b")
        var content: [UInt8] = []
        for start in stride(from: 0, to: body.count, by: pieceByteCount) {
            try body[start...].prefix(pieceByteCount).withUnsafeBytes { bytes in
                try decoder.decode(bytes) { content += $0 }
            }
        }
        try decoder.finish()
        return (try #require(decoder.form), content.lossyText)
    }

    @Test func aFormWithoutAChosenFileIsRefused() throws {
        let empty = String(decoding: body([("key", "k"), ("file", "")]), as: UTF8.self)
        #expect(try decode(Array(empty.utf8)).1 == "")
        let unchosen = empty.replacing("C:\\d\\f.txt", with: "")
        #expect(throws: S3Error.self) { try decode(Array(unchosen.utf8)) }
    }

    private func check(_ conditions: String, _ fields: [String: String] = [:]) throws
        -> ClosedRange<Int>
    {
        let policy = #"{"expiration": "2030-01-01T00:00:00.000Z", "conditions": [\#(conditions)]}"#
        let all = ["key": "in/a", "policy": Base64.text(Array(policy.utf8))].merging(fields) { $1 }
        return try PostForm(fields: all, filename: [])
            .checkPolicy(bucket: "photos", now: WallTime(seconds: 0))
    }

    @Test(arguments: [1, 7, 4096])
    func fieldsAndContentAreExtractedFromAnyPieces(pieceByteCount: Int) throws {
        let fields = [("KEY", "in/${filename}"), ("file", Self.content), ("key", "ignored")]
        let (form, content) = try decode(body(fields), pieceByteCount: pieceByteCount)
        #expect(form.fields == ["key": "in/f.txt"])
        #expect(content == Self.content)
    }

    @Test func everyTruncationIsDetected() {
        let whole = body([("key", "k"), ("file", Self.content)])
        for count in whole.indices {
            #expect(failure { try decode(Array(whole[..<count])) } == .malformedPOSTRequest)
        }
    }

    @Test func aFormNeedsOneKeyAndThenOneFile() {
        let (key, file) = (("key", "k"), ("file", "x"))
        for fields in [[key], [file], [file, key], [key, key, file], [key, file, file]] {
            #expect(failure { try decode(body(fields)) } == .invalidArgument)
        }
    }

    @Test func onlyTheFileMayBeLong() throws {
        let long = String(repeating: "x", count: S3Limits.formByteCount)
        let (key, file) = (("key", "k"), ("file", long + long))
        #expect(try decode(body([key, file])).1 == long + long)
        for fields in [[key, ("note", long), file], [key, file, ("note", long)]] {
            #expect(failure { try decode(body(fields)) } == .maxPostPreDataLengthExceeded)
        }
    }

    @Test(arguments: PresignedVectors.file.forms)
    func botocoresFormsAreValidUntilTheyExpire(fields: [String: String]) throws {
        let file = PresignedVectors.file
        let form = try decode(body(fields.map { ($0, $1) } + [("file", "")])).0
        let signature = try #require(try FormSignature(of: form))
        #expect(signature.accessKey == "KEY")
        try signature.verify(secret: file.secret)
        #expect(failure { try signature.verify(secret: "other") } == .signatureDoesNotMatch)
        func check(_ bucket: String, after seconds: Int64) -> S3Error.Code? {
            failure {
                try form.checkPolicy(bucket: bucket, now: WallTime(seconds: file.time + seconds))
            }
        }
        #expect(check("photos", after: 3590) == nil)
        #expect(check("photos", after: 3610) == .accessDenied)
        #expect(check("others", after: 0) == .accessDenied)
    }

    @Test func aSignedFormNeedsAPolicy() throws {
        let form = try PostForm(
            fields: ["key": "k", "awsaccesskeyid": "KEY", "signature": "s"], filename: [])
        #expect(failure { try FormSignature(of: form) as Any } == .invalidArgument)
    }

    @Test func everyFieldNeedsAConditionAndEveryConditionMustHold() throws {
        let (bucket, key) = (#"{"Bucket": "photos"}"#, #"["Starts-With", "$key", "in/"]"#)
        let type = #"["starts-with", "$Content-Type", "image/"]"#
        let all = "\(bucket), \(key), \(type)"
        _ = try check(all, ["content-type": "image/png", "x-ignore-a": "1"])
        for (conditions, fields) in [
            (bucket, [:]), (key, [:]), (all, [:]), (all, ["content-type": "image/png,text/html"]),
            (all, ["content-type": "image/png", "key": "out/a"]),
            ("\(bucket), \(key)", ["x-amz-meta-a": "1"]), ("\(bucket), \(key)", ["bucket": "b"]),
            (#"\#(bucket), ["eq", "$key", "\u00e9"]"#, ["key": "e\u{301}"]),
        ] {
            #expect(failure { try check(conditions, fields) } == .accessDenied, "\(fields)")
        }
    }

    @Test func allSizeRangesApply() throws {
        let ranges = #"["content-length-range", 1, 10], ["content-length-range", "5", "20"]"#
        #expect(try check(#"{"bucket": "photos", "key": "in/a"}, "# + ranges) == 5...10)
    }

    @Test(arguments: [
        "{}", "[]", "1", #"["eq", "key", "a"]"#, #"["ends-with", "$key", "a"]"#,
        #"["content-length-range", 0]"#, #"["content-length-range", -1, 1]"#,
        #"["content-length-range", 2, 1]"#, #"{"key": null}"#, "[",
    ])
    func anInvalidConditionIsRefused(condition: String) {
        #expect(failure { try check(condition) } == .invalidPolicyDocument)
    }

    @Test func fieldsFollowTheRulesOfHeaders() throws {
        func request(_ name: String, _ value: String) throws -> S3Request {
            try PostForm(fields: ["key": "k", name: value], filename: []).request(in: "photos")
        }
        let tags = "<Tagging><TagSet><Tag><Key>a+</Key><Value>b </Value></Tag></TagSet></Tagging>"
        #expect(try ObjectAttributes(of: request("tagging", tags).head).tags.stored == "a%2B=b ")
        #expect(failure { try request("acl", "public-read") } == .notImplemented)
        #expect(
            failure { try request("x-amz-server-side-encryption", "AES256") } == .notImplemented)
    }

    @Test(arguments: [
        ("https://a/b?c#d", "https://a/b?c&bucket=photos&key=k%2Fl&etag=%22e%22#d"),
        ("javascript:alert(1)", nil), ("https://a/\r\nb: c", nil),
    ])
    func aRedirectNamesTheObject(url: String, expected: String?) throws {
        let form = try PostForm(
            fields: ["key": "k/l", "success_action_redirect": url], filename: [])
        #expect(form.redirect(for: try form.request(in: "photos"), etag: "e") == expected)
    }
}
