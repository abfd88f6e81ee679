import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

/// Accidents that must not replace the content of a dataset.
struct ReplacementTests {
    private static let whole: HTTPFields = [.uploadComplete: "?1"]

    /// Expects a refusal that leaves nothing, and then the same request to succeed with `replace`.
    private func expectNeedsReplace(
        in api: InProcessAPI, _ text: String, sourceLocation: SourceLocation = #_sourceLocation,
        send: (_ extraQuery: String) async throws -> InProcessAPI.Reply
    ) async throws {
        let before = try await api.versionNumbers(of: "d")
        let refused = try await send("")
        #expect(refused.isProblem(.wouldReplace), "\(refused.text)", sourceLocation: sourceLocation)
        #expect(refused.text.contains(text), "\(refused.text)", sourceLocation: sourceLocation)
        #expect(try await api.versionNumbers(of: "d") == before, sourceLocation: sourceLocation)
        #expect(try await api.openUploadCount() == 0, sourceLocation: sourceLocation)
        #expect(try await send("&replace=true").status < 300, sourceLocation: sourceLocation)
        #expect(try await api.versionNumbers(of: "d") != before, sourceLocation: sourceLocation)
    }

    @Test(arguments: [["a": "1"], ["a": "1", "b": "2"], ["empty": ""]])
    func aFileDoesNotReplaceADirectory(files: [String: String]) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(files, "name=d")
            try await expectNeedsReplace(in: api, "the directory d@1") {
                try await api.post(["c": "3"], "name=d" + $0)
            }
        }
    }

    @Test func aResumableFileDoesNotReplaceADirectory() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "1"], "name=d")
            try await expectNeedsReplace(in: api, "the directory d@1") {
                try await api.send(.post, "/uploads?name=d" + $0, headers: Self.whole, body: "x")
            }
        }
    }

    @Test(arguments: [["mount/": ""], ["mount/": "", "mount/lost%2Bfound/": ""]])
    func aSourceWithoutFilesDoesNotEmptyADataset(source: [String: String]) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "1"], "name=d")
            try await expectNeedsReplace(in: api, "no files") {
                try await api.post(source, "name=d" + $0)
            }
        }
    }

    @Test(arguments: [
        "PUT /add/d/dir/dump?", "POST /uploads?name=d&target=dir/dump",
        "POST /uploads?name=d&target=dir/&filename=dump", "POST /uploads?name=d",
    ])
    func anEmptyPipeDoesNotReplaceContent(request: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["dir/dump": "rows"], "name=d")
            let words = request.split(separator: " ").map(String.init)
            let (method, headers): (HTTPRequest.Method, HTTPFields) =
                words[0] == "PUT" ? (.put, [:]) : (.post, Self.whole)
            try await expectNeedsReplace(in: api, "the input is empty") {
                try await api.send(method, words[1] + $0, headers: headers)
            }
        }
    }

    @Test func aMarkedPipeIsRefusedAlthoughItHasALength() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["dump": "rows"], "name=d")
            let mark = try #require(HTTPField.Name(UploadTerms.pipeHeader))
            try await expectNeedsReplace(in: api, "d/dump") {
                try await api.send(
                    .put, "/add/d/dump?" + $0, headers: [.contentLength: "0", mark: "?1"])
            }
        }
    }

    @Test func anEmptyPipeDoesNotReplaceAFileOfADraft() async throws {
        try await InProcessAPI.run { api in
            try await api.put(["dump": "rows"], "name=d&target=/&draft=w")
            #expect(try await api.send(.put, "/add/d/dump?draft=w").isProblem(.wouldReplace))
            #expect(try await api.send(.get, "/drafts/content/dump?name=d&draft=w").text == "rows")
        }
    }

    @Test(arguments: [HTTPField.Name.contentLength, .uploadLength])
    func aDeclaredLengthOfZeroIsDeliberate(header: HTTPField.Name) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["dump": "rows"], "name=d")
            #expect(try await api.send(.put, "/add/d/dump", headers: [header: "0"]).status == 200)
            #expect(try await api.send(.get, "/ipfs/d/dump").text == "")
        }
    }

    @Test func uploadsThatLoseNothingNeedNoOption() async throws {
        try await InProcessAPI.run { api in
            // An empty pipe to a new path, and over its own result.
            for _ in 1...2 { try await api.perform(.put, "/add/pipe/dump") }
            // An empty directory, then a file in its place, another file, and a directory again.
            for source in [["mount/": ""], ["f": "1"], ["f": "2"], ["dir/f": "3"]] {
                #expect(try await api.post(source, "name=d").status == 200)
            }
            #expect(try await api.versionNumbers(of: "d") == [4, 3, 2, 1])
        }
    }

    @Test func aMirrorRepeatsAnyHistory() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "1"], "name=d")
            let copied = try await api.post(
                ["c": "3"], "name=d&version-created=2020-01-01T00:00:00Z")
            #expect(copied.status == 200)
        }
    }
}
