import HTTPTypes
import IngestAPI
import Testing

@testable import ingestd

struct TemporaryDraftRouteTests {
    @Test(arguments: [
        "PUT /add/d/new?", "POST /edits/remove?name=d&path=f&",
        "POST /edits/move?name=d&from=f&to=g&", "POST /edits/copy?name=d&from=d/f&to=g&",
        "POST /uploads?name=d&target=new&",
    ])
    func theIngestScopeDiscardsTheTemporaryDraftOfAnyWrite(line: String) async throws {
        try await InProcessAPI.run { api in
            let writer = try await Team(api, query: "name=lab&scopes=ingest")
            let stranger = try await Team(api, query: "name=other&scopes=read,ingest")
            _ = try await writer.store([1], "name=d&target=f")
            let words = line.split(separator: " ")
            let method = try #require(HTTPRequest.Method(String(words[0])))
            var headers = HTTPFields()
            let isUpload = line.contains("/uploads")
            if isUpload { headers[try #require(HTTPField.Name("Upload-Complete"))] = "?1" }
            let written = try await writer.send(
                method, "\(words[1])draft=job&temporary=true", headers: headers,
                bytes: line.contains("/edits") ? [] : [2])
            #expect(written.status == 200)

            let discard = "/drafts?name=d&draft=job"
            #expect(try await stranger.send(.delete, discard).status == 403)
            let discarded = try await writer.send(.delete, discard).json(DraftDocument.self)
            #expect(discarded.isTemporary == true)
            #expect(try await api.draftNames() == [])
        }
    }

    @Test func aLaterWriteDoesNotMakeADraftTemporary() async throws {
        try await InProcessAPI.run { api in
            let writer = try await Team(api, query: "name=lab&scopes=ingest")
            _ = try await writer.store([1], "name=d&target=f&draft=job")
            _ = try await writer.store([2], "name=d&target=g&draft=job&temporary=true")
            #expect(try await writer.send(.delete, "/drafts?name=d&draft=job").status == 403)
        }
    }

    @Test func withoutADefaultDraftACommitSparesTemporaryOnes() async throws {
        let settings = "# ingestd-format: 2\napi:\n  default-draft: ''\n"
        try await InProcessAPI.run(settings: settings) { api in
            try await api.put(["a": "1"], "name=d&target=/&draft=job&temporary=true")
            #expect(try await api.send(.post, "/drafts/commit?name=d").isProblem(.draftNotFound))
            try await api.put(["b": "2"], "name=d&target=/&draft=work")
            let listed = try await api.send(.get, "/drafts").lines(DraftDocument.self)
            #expect(listed.map(\.isDefault) == [false, true])
            try await api.edit("/drafts/commit?name=d")
            #expect(try await api.draftNames() == ["job"])
        }
    }

    @Test func refusalsLeadToTheDiscardOfAnAbandonedDraft() async throws {
        try await InProcessAPI.run { api in
            try await api.put(["a": "1"], "name=d&target=/")
            try await api.put(["b": "2"], "name=d&target=/&draft=job&temporary=true")
            let removal = try await api.send(.delete, "/catalog/d")
            #expect(removal.text.contains("draft discard NAME --draft job"))
            let discard = try await api.send(.delete, "/drafts?name=d&draft=s3")
            #expect(discard.isProblem(.draftNotFound))
            #expect(discard.text.contains("only others (job)"))
        }
    }

    @Test(arguments: ["temporary=true", "draft=s3&temporary=true"])
    func onlyTheDraftOfAJobCanBeTemporary(query: String) async throws {
        try await InProcessAPI.run { api in
            let reply = try await api.send(.put, "/add/d/f?" + query, body: "1")
            #expect(reply.isProblem(.badParameter))
        }
    }
}
