import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

/// A job that names its draft by ID commits all of its writes, readable, or none.
struct DraftIdentityTests {
    private static let writes = [
        "PUT /add/d/new?", "POST /edits/remove?name=d&path=f&",
        "POST /edits/move?name=d&from=f&to=g&", "POST /edits/copy?name=d&from=d/f&to=g&",
        "POST /uploads?name=d&target=new&",
    ]

    private func send(_ line: String, _ query: String, to api: InProcessAPI) async throws
        -> InProcessAPI.Reply
    {
        let words = line.split(separator: " ")
        return try await api.send(
            #require(HTTPRequest.Method(String(words[0]))), words[1] + query,
            headers: [.uploadComplete: "?1"], body: line.contains("/edits") ? "" : "text")
    }

    private func begin(in api: InProcessAPI) async throws -> Int {
        let first = try await api.put(["a": "1"], "name=d&target=/&draft=job&temporary=true")
        return try #require(first.draftIdentity)
    }

    @Test(arguments: writes + ["POST /drafts/commit?name=d&", "DELETE /drafts?name=d&"])
    func aRequestFailsOnceItsDraftHasEnded(line: String) async throws {
        try await InProcessAPI.run { api in
            try await api.put(["f": "0"], "name=d&target=/")
            let ended = "draft=job&draft-id=\(try await begin(in: api))"
            try await api.perform(.delete, "/drafts?name=d&draft=job")
            #expect(try await send(line, ended, to: api).isProblem(.draftNotFound))
            #expect(try await api.draftNames().isEmpty)
            let successor = try await begin(in: api)
            #expect(try await send(line, ended, to: api).isProblem(.draftNotFound))
            #expect(try await send(line, "draft=job&draft-id=", to: api).isProblem(.badParameter))
            let reply = try await send(line, "draft=job&draft-id=\(successor)", to: api)
            #expect(reply.status == 200)
            #expect(reply.text.contains("\"draft_id\":\(successor)") == Self.writes.contains(line))
        }
    }

    @Test func anUploadFailsIfItsDraftEndsBeforeItsLastByte() async throws {
        try await InProcessAPI.run { api in
            try await api.put(["f": "0"], "name=d&target=/")
            let query = "name=d&target=new&draft=job&draft-id=\(try await begin(in: api))"
            let upload = try #require(
                try await api.send(.post, "/uploads?" + query).headers[.location])
            try await api.perform(.delete, "/drafts?name=d&draft=job")
            let headers: HTTPFields = [
                .uploadComplete: "?1", .contentType: APIField.partialUpload, .uploadOffset: "0",
            ]
            let last = try await api.send(.patch, upload, headers: headers, body: "text")
            #expect(last.isProblem(.draftNotFound))
            #expect(try await api.draftNames().isEmpty)
        }
    }

    @Test func aRepeatedFirstWriteReportsItsDraftButNoSuccessor() async throws {
        try await InProcessAPI.run { api in
            try await api.put(["f": "0"], "name=d&target=/")
            func write() async throws -> Int? {
                try await api.send(
                    .put, "/add/d/a?draft=job&temporary=true", headers: [.idempotencyKey: "key"],
                    body: "1"
                ).json(AddSummary.self).draftIdentity
            }
            let identity = try #require(try await write())
            #expect(try await write() == identity)
            try await api.perform(.delete, "/drafts?name=d&draft=job")
            #expect(try await begin(in: api) != identity)
            #expect(try await write() == nil)
        }
    }

    @Test(arguments: ["POST /drafts/commit", "DELETE /drafts"])
    func theTagOfADraftExcludesLaterWrites(line: String) async throws {
        try await InProcessAPI.run { api in
            let words = line.split(separator: " ")
            let method = try #require(HTTPRequest.Method(String(words[0])))
            func write(_ path: String) async throws -> HTTPFields {
                try await api.put([path: path], "name=d&target=/&draft=job")
                let draft = try await api.send(.get, "/drafts").json(DraftDocument.self)
                return [.ifMatch: try #require(draft.etag)]
            }
            let (outdated, current) = (try await write("a"), try await write("b"))
            let target = "\(words[1])?name=d&draft=job"
            #expect(try await api.send(method, target, headers: outdated).status == 412)
            #expect(try await api.send(method, target, headers: current).status == 200)
        }
    }

    @Test(arguments: [false, true])
    func onlyATemporaryDraftMustBeReadableAtItsCommit(isTemporary: Bool) async throws {
        try await InProcessAPI.run { api in
            let query = "name=d&target=/&draft=job&temporary=\(isTemporary)"
            try await api.put(["a": "content"], query, hasLength: false)
            try await api.loseShards(listedAt: "/drafts/shards?name=d&draft=job")
            let commit = try await api.send(.post, "/drafts/commit?name=d&draft=job&skip-lost=true")
            #expect(
                isTemporary ? commit.isProblem(.conflict) : commit.status == 200, "\(commit.text)")
            #expect(try await api.draftNames() == (isTemporary ? ["job"] : []))
        }
    }
}
