import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

struct AddPathTests {
    private static let formType: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]

    @Test func formsAndFilesEditOneDataset() async throws {
        try await InProcessAPI.run { api in
            let form = InProcessAPI.form(["a": "one", "d/b": "two"])
            let first = try await api.send(
                .post, "/add/set/in", headers: Self.formType, bytes: form
            )
            .json(AddSummary.self)
            #expect(first.version == 1 && first.files == 2 && first.receivedBytes == form.count)
            #expect(first.toleratedFailures?.hosts == 0 && first.warning == nil)
            let second = try await api.putFile("set/in/a", "three")
            let expected = try await api.addTree(
                ["in/a": "three", "in/d/b": "two"], "profile=unixfs-v1-2025")
            #expect(second.version == 2 && second.root == expected)
            let same = try await api.putFile("set/in/a", "three")
            #expect(same.version == 2 && !same.changed && same.storedBytes == 0)
            #expect(try await api.putFile("set/empty", "").warning?.contains("empty") == true)
            #expect(try await api.putFile("lab%2Fraw/a", "text").dataset == "lab/raw")
        }
    }

    @Test func onlyANewDatasetGetsTheDefaultProfile() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.addTree(["a": "one"], "name=old")
            let old = try await api.addTree(["a": "one", "b": "two"])
            #expect(try await api.putFile("old/b", "two").root == old)
            let new = try await api.addTree(["b": "two"], "profile=unixfs-v1-2025&chunker=size-2")
            #expect(try await api.putFile("new/b?chunker=size-2", "two").root == new)
        }
    }

    @Test(arguments: ["", "?draft=night", "?no-base=true"])
    func aChangedByteStoresOneChunk(query: String) async throws {
        try await InProcessAPI.run { api in
            var content = (0..<3).flatMap { [UInt8](repeating: $0, count: 1 << 20) }
            _ = try await api.send(.put, "/add/set/f", as: "ingest", headers: [:], bytes: content)
            content[5] = 9
            let summary = try await api.send(
                .put, "/add/set/f" + query, as: "ingest", headers: [:], bytes: content
            ).json(AddSummary.self)
            #expect(summary.storedBytes.map { $0 >> 20 } == (query == "?no-base=true" ? 3 : 1))
            #expect(summary.toleratedFailures != nil)
        }
    }

    @Test func badRequestsAreRefusedAndLeaveNothing() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.putFile("set/d/f", "text")
            let refusals: [(String, HTTPFields, ErrorCode)] = [
                ("set", [:], .badRequest), ("set/d/", [:], .badRequest),
                ("/set/f", [:], .badRequest), ("set//f", [:], .badRequest),
                ("set/a%2Fb", [:], .badRequest), ("%FF/f", [:], .badRequest),
                ("set/f?format=tar", [:], .badRequest), ("set/f?name=x", [:], .badParameter),
                ("set/f?target=x", [:], .badParameter), ("set/f?progress=true", [:], .badParameter),
                ("set/f?base=set&no-base=true", [:], .badParameter),
                ("set/d", [:], .typeConflict), ("set/d/f/g", [:], .typeConflict),
                ("set/f?if-version=0", [:], .versionConflict),
                ("set/f", [.contentRange: "bytes 4-7/8"], .badRequest),
                ("set/f", Self.formType, .mediaTypeUnsupported),
                ("set/f", [.contentLength: "\(1 << 55)"], .noSpace),
            ]
            for (target, headers, code) in refusals {
                let reply = try await api.send(
                    .put, "/add/" + target, headers: headers, body: "text")
                #expect(
                    try JSONBody.decode(ErrorDocument.self, from: reply.body).type == code.type,
                    "\(target)")
            }
            #expect(try await api.versionNumbers(of: "set") == [1])
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func theResponseAndAGetNameTheURLThatReadsTheFile() async throws {
        try await InProcessAPI.run { api in
            let root = try #require(try await api.putFile("set/f", "old").root)
            for target in ["set/a%20b/c%2B", "lab%2Fraw/f", "set/g?draft=job", "\(root)/f"] {
                let url = try #require(try await api.putFile(target, target).url)
                #expect(try await api.send(.get, url).text == target)
                let redirect = try await api.send(.get, "/add/" + target)
                #expect(redirect.status == 307 && redirect.headers[.location] == url)
            }
        }
    }

    @Test func aParameterCanTakeThePlaceOfThePath() async throws {
        try await InProcessAPI.run { api in
            let summary = try await api.putFile("set?path=a+b%2Fc&message=m", "text")
            #expect(summary.url == "/ipfs/set/a%20b/c")
            #expect(try await api.send(.get, "/ipfs/set?path=a%20b%2Fc").text == "text")
            #expect(try await api.send(.get, "/ipfs/set/a%20b/c?path=other").text == "text")
            for path in ["", "%2Fa", "a%2F..%2Fb", "a%2F%2Fb"] {
                #expect(
                    try await api.send(.put, "/add/set?path=" + path, body: "text").status == 400)
            }
        }
    }

    @Test func aNameThatHidesSomethingGetsAWarning() async throws {
        try await InProcessAPI.run { api in
            let root = try #require(try await api.putFile("set/f", "text").root)
            let warnings = [
                root: "read as a CID", "set--1": "hides version '1'",
                "set_draft_a": "hides the draft",
                "set%2Ff": "read as a CID or a path",
            ]
            for (name, warning) in warnings {
                #expect(try await api.putFile("\(name)/f", name).warning?.contains(warning) == true)
            }
            #expect(try await api.putFile("set--backup/f", "text").warning == nil)
            let added = try await api.post(["d/a": "one"], "name=set@2").json(AddedOutput.self)
            #expect(added.warning?.contains("hides version '2'") == true)
        }
    }

    @Test func aGzipFileThatIsStoredExpandedGetsAWarning() async throws {
        let gzipOfText: [UInt8] = [
            31, 139, 8, 0, 0, 0, 0, 0, 2, 3, 43, 73, 173, 40, 1, 0, 199, 167, 139, 59, 4, 0, 0, 0,
        ]
        try await InProcessAPI.run { api in
            let gzip: HTTPFields = [.contentEncoding: "gzip"]
            for (name, headers, warns) in [
                ("a.gz", gzip, true), ("a", gzip, false), ("b.gz", [:], false),
            ] {
                let reply = try await api.send(
                    .put, "/add/set/" + name, headers: headers, bytes: gzipOfText)
                #expect(
                    try (reply.json(AddSummary.self).warning?.contains("expanded") == true) == warns
                )
            }
        }
    }

    @Test func aFormKeepsTheBackslashesInItsNames() async throws {
        try await InProcessAPI.run { api in
            let form = InProcessAPI.form([#"a\(1)"#: "1", #"b\"#: "2", #"c\"d"#: "3"])
            _ = try await api.send(.post, "/add/set/", headers: Self.formType, bytes: form)
            for (name, text) in ["a%5C(1)": "1", "b%5C": "2", "c%22d": "3"] {
                #expect(try await api.send(.get, "/ipfs/set/" + name).text == text)
            }
        }
    }

    @Test func browsersAndPasswordClientsFindTheirWay() async throws {
        try await InProcessAPI.run { api in
            let start = try await api.send(.get, "/", as: nil, headers: [.accept: "text/html,*/*"])
            #expect(start.status == 302 && start.headers[.location] == "ui/")
            #expect(try await api.send(.get, "/", as: nil).status == 404)
            #expect(
                try await api.send(.get, "/ipfs/fotos/f").text.contains(
                    "no dataset is named 'fotos'"))
            let pipe: HTTPFields = [.transferEncoding: "chunked"]
            for (headers, isOffered) in [([:], true), (pipe, false)] {
                let reply = try await api.send(.put, "/add/set/f", as: nil, headers: headers)
                #expect(reply.headers[.wwwAuthenticate]?.contains("Basic") == isOffered)
            }
        }
    }

    @Test func aKeyAppliesOnceForEachPath() async throws {
        try await InProcessAPI.run { api in
            var versions: [Int?] = []
            for (path, key) in [("a", "1"), ("b", "1"), ("a", "2"), ("a", "1")] {
                versions.append(
                    try await api.putFile("set/\(path)", key, [.idempotencyKey: key]).version)
            }
            #expect(versions == [1, 2, 3, 1])
        }
    }

    @Test func theReleasedRouteTakesItsOwnNewDatasetAsABaseAndMarksTheRoot() async throws {
        struct Line: Decodable { let root: Bool? }
        try await InProcessAPI.run { api in
            let reply = try await api.post(["d/a": "one"], "name=night&base=night")
            #expect(try reply.lines(Line.self).map(\.root) == [nil, true])
            #expect(try await api.post(["d/a": "one"], "name=night&base=other").status == 404)
        }
    }
}

extension InProcessAPI {
    fileprivate func putFile(_ target: String, _ text: String, _ headers: HTTPFields = [:])
        async throws -> AddSummary
    {
        let length: HTTPFields = [.contentLength: "\(text.utf8.count)"]
        return try await send(.put, "/add/" + target, headers: headers + length, body: text)
            .json(AddSummary.self)
    }
}
