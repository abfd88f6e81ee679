import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

struct SafeguardTests {
    private struct UploadRoute {
        let kind: Route.Safeguards
        let method: HTTPRequest.Method
        let target: String
        var headers: HTTPFields = [:]
        var body = Array("text".utf8)
    }

    private static let formType: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]
    private static let md5OfText = "HLJR7A1WjeapKbUgxK7Y0Q=="
    private static let sha256OfText = "mC2ePrmW9VnmM/TRlN7zdh2Qn1o7ZH0ahR/q1nwyydE="
    private static let wrongSHA256 = String(repeating: "A", count: 43) + "="
    /// For each name in the table, a value that is false for every request of this suite.
    private static let falseValues = [
        "If-Match": "\"other\"", "If-None-Match": "*",
        "If-Unmodified-Since": "Thu, 01 Jan 1970 00:00:00 GMT",
        "Content-Digest": "sha-256=:\(wrongSHA256):", "Repr-Digest": "sha-256=:\(wrongSHA256):",
        "Digest": "SHA-256=\(wrongSHA256)", "Content-MD5": "AAAAAAAAAAAAAAAAAAAAAA==",
        "X-Checksum*": String(repeating: "0", count: 64), "Upload-Checksum": "sha1 AAAA",
        "Upload-Concat": "partial", "Upload-Root": "bafkqaaa", "Content-Range": "bytes 4-7/8",
        "Upload-Offset": "2", "Upload-Complete": "?0", "Upload-Incomplete": "?1",
        "Upload-Length": "9999",
    ]

    private static func routes(appendingTo upload: String, car: [UInt8]) -> [UploadRoute] {
        let form = InProcessAPI.form(["f": "text"])
        let parts = InProcessAPI.form(["f": "|"]).split(separator: UInt8(ascii: "|"))
        let last: HTTPFields = [.uploadComplete: "?1"]
        let trees = ["/add/set/", "/add?name=set", "/api/v0/add?name=set"].map {
            UploadRoute(kind: .tree, method: .post, target: $0, headers: formType, body: form)
        }
        return trees + [
            UploadRoute(kind: .file, method: .put, target: "/add/set/f"),
            UploadRoute(kind: .file, method: .put, target: "/add/set/f?draft=job"),
            UploadRoute(
                kind: .tree, method: .put, target: "/add/set/?format=tar",
                body: [UInt8](repeating: 0, count: 1024)),
            UploadRoute(
                kind: .tree, method: .post, target: "/api/v0/dag/import?name=set",
                headers: formType, body: Array(parts[0]) + car + parts[1]),
            UploadRoute(kind: .opening, method: .post, target: "/uploads?name=set", headers: last),
            UploadRoute(
                kind: .append, method: .patch, target: upload,
                headers: [
                    .uploadComplete: "?1", .contentType: APIField.partialUpload, .uploadOffset: "0",
                ]),
        ]
    }

    @Test func noRouteIgnoresASafeguardOfTheTable() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": "old"], "name=set")
            let car = try await api.send(.get, "/ipfs/\(api.addTree(["g": "new"]))?format=car").body
            for name in Safeguard.headers.flatMap(\.names) {
                let opened = try await api.send(.post, "/uploads?name=set")
                let upload = try #require(opened.headers[.location])
                let field = try #require(HTTPField.Name(name.replacing("*", with: "-Sha256")))
                let value = try #require(Self.falseValues[name], "\(name) has no test value")
                for route in Self.routes(appendingTo: upload, car: car) {
                    var headers = route.headers
                    headers[.contentLength] = "\(route.body.count)"
                    headers[field] = value
                    let reply = try await api.send(
                        route.method, route.target, headers: headers, bytes: route.body)
                    let isPart = route.kind.contains(.resumption) && name == "Upload-Complete"
                    #expect(
                        isPart ? reply.status < 300 : (400..<500).contains(reply.status),
                        "\(name) on \(route.target)")
                    if !isPart { #expect(reply.status != 404, "\(route.target)") }
                }
                #expect(try await api.versionNumbers(of: "set") == [1], "\(name)")
                #expect(try await api.draftNames().isEmpty, "\(name)")
            }
        }
    }

    @Test func trueDeclarationsAreAccepted() async throws {
        let declarations = [
            ("Content-Digest", "sha-256=:\(Self.sha256OfText.dropLast()):"),
            ("Repr-Digest", "md5=:\(Self.md5OfText):, sha-256=:\(Self.sha256OfText):"),
            ("Digest", "SHA-256=\(Self.sha256OfText)"),
            ("X-Checksum-Md5", "1CB251EC0D568DE6A929B520C4AED8D1"), ("Upload-Length", "4"),
            ("Upload-Complete", "?1"), ("Upload-Incomplete", "?0"), ("Upload-Offset", "0"),
        ]
        try await InProcessAPI.run { api in
            for (name, value) in declarations {
                let status = try await api.putStatus("set/f", [name: value])
                #expect(status == 200, "\(name)")
            }
            let second = "md5=:\(Self.md5OfText):, sha-256=:\(Self.wrongSHA256):"
            #expect(try await api.putStatus("set/f", ["Content-Digest": second]) == 400)
            #expect(try await api.putStatus("set/f", ["Upload-Length": "5"]) == 400)
            #expect(try await api.putStatus("set/f?if-version=", [:]) == 400)
        }
    }

    @Test func anUnknownAlgorithmIsSkippedWhereverItAppears() throws {
        let unknown = "crc32c=:AAAAAA==:"
        let sha512 = "sha-512=:\(String(repeating: "A", count: 86))==:"
        func isAccepted(_ headers: [String], trailers: [String] = []) -> Bool {
            func fields(_ values: [String]) -> HTTPFields {
                HTTPFields(values.map { HTTPField(name: .init("Content-Digest")!, value: $0) })
            }
            var head = fields(headers)
            head[.init("Trailer")!] = trailers.isEmpty ? nil : "Content-Digest"
            let result = Result {
                let content = try DeclaredContent(headers: head)
                Array("text".utf8).withUnsafeBytes(content.append)
                try content.verify(trailers: fields(trailers))
            }
            return if case .success = result { true } else { false }
        }
        for (digest, isRight) in [(Self.sha256OfText, true), (Self.wrongSHA256, false)] {
            let known = "sha-256=:\(digest):"
            for lines in [["\(unknown), \(known)"], [unknown, known], [known, unknown]] {
                #expect(isAccepted(lines) == isRight, "\(lines)")
                #expect(isAccepted([], trailers: lines) == isRight, "\(lines)")
            }
            #expect(isAccepted([unknown], trailers: [known]) == isRight)
            #expect(isAccepted([known], trailers: [unknown]) == isRight)
            // Only SHA-256 is computed for a trailer.
            #expect(isAccepted([], trailers: ["\(known), \(sha512)"]) == isRight)
        }
        #expect(!isAccepted([unknown]) && !isAccepted([unknown], trailers: [unknown]))
        #expect(!isAccepted([], trailers: [sha512]))
    }

    @Test(arguments: ["", "?draft=job"])
    func conditionsCompareTheTagOfARead(query: String) async throws {
        try await InProcessAPI.run { api in
            let target = "set/d/f" + query
            #expect(try await api.putStatus(target, ["If-Match": "*"]) == 412)
            #expect(try await api.putStatus(target, ["If-None-Match": "*"]) == 200)
            #expect(try await api.putStatus(target, ["If-None-Match": "*"]) == 412)
            let url = try #require(try await api.send(.get, "/add/" + target).headers[.location])
            let tag = try #require(try await api.send(.get, url).headers[.eTag])
            #expect(try await api.putStatus(target, ["If-None-Match": tag]) == 412)
            #expect(try await api.putStatus(target, ["If-None-Match": "unquoted"]) == 400)
            #expect(try await api.putStatus(target, ["If-Match": "\"a\", \(tag)"], "new") == 200)
            #expect(try await api.putStatus(target, ["If-Match": tag]) == 412)
            #expect(try await api.send(.get, url).text == "new")
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func theChecksumOfAPartIsVerifiedOrRefused() async throws {
        func form(_ field: String) -> String {
            "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\(field)\r\n"
                + "\r\ntext\r\n--b--\r\n"
        }
        try await InProcessAPI.run { api in
            let right = "Content-MD5: \(Self.md5OfText)"
            let wrong = ["Digest: sha-256=\(Self.wrongSHA256)", "Content-Range: bytes 4-7/8"]
            for target in ["/add/set/", "/add?name=other"] {
                for field in wrong + [right] {
                    let reply = try await api.send(
                        .post, target, headers: Self.formType, body: form(field))
                    #expect(reply.status == (field == right ? 200 : 400), "\(field) on \(target)")
                }
            }
            var headers = Self.formType
            headers[.uploadComplete] = "?1"
            let resumable = try await api.send(
                .post, "/uploads?format=multipart", headers: headers, body: form(wrong[0]))
            #expect(resumable.text.contains("cannot be verified in a resumable upload"))
        }
    }

    @Test func aFailedPipeGetsNoStatusThatClientsRetry() async throws {
        try await InProcessAPI.run { api in
            try #require(try await api.send(.post, "/modes/read-only").status < 300)
            let chunked: HTTPFields = [.transferEncoding: "chunked"]
            let reply = try await api.send(.put, "/add/set/f", headers: chunked, body: "text")
            let error = try JSONBody.decode(ErrorDocument.self, from: reply.body)
            #expect(reply.status == 424 && error.status == 424 && reply.headers[.retryAfter] == nil)
            #expect(error.type == ErrorCode.readOnly.type)
            #expect(try await api.putStatus("set/f", ["Content-Length": "4"]) == 503)
            #expect(
                try await api.putStatus("set/?format=tar", ["Transfer-Encoding": "chunked"]) == 503)
        }
        let unknown = Problem(afterPossibleCommit: Problem(.unavailable, "", retryAfterSeconds: 1))
        #expect(PipedFile.withoutRetry(unknown).status.code == 599)
        #expect(PipedFile.withoutRetry(unknown).retryAfterSeconds == nil)
        #expect(PipedFile.withoutRetry(Problem(.noSpace, "")).status.code == 507)
    }
}

extension InProcessAPI {
    fileprivate func putStatus(
        _ target: String, _ fields: [String: String], _ text: String = "text"
    )
        async throws -> Int
    {
        var headers = HTTPFields()
        for (name, value) in fields { headers[try #require(HTTPField.Name(name))] = value }
        return try await send(.put, "/add/" + target, headers: headers, body: text).status
    }
}
