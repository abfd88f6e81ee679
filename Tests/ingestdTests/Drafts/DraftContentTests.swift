import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

/// Listing and reading the files of a draft before its commit.
@Suite(.serialized) struct DraftContentTests {
    /// Follows the cursors, and marks directories with a slash.
    private static func names(in path: String, _ api: InProcessAPI, limit: Int = 200) async throws
        -> [String]
    {
        var names: [String] = []
        var cursor: String? = ""
        while let after = cursor {
            let reply = try await api.send(
                .get, "/drafts/entries\(path)?name=d&limit=\(limit)&after=\(after)")
            let page = try reply.json(DirectoryPage.self)
            names += page.entries.map { $0.name + ($0.type == .directory ? "/" : "") }
            cursor = reply.headers[.nextPage]
            #expect(page.isTruncated == (cursor != nil))
        }
        return names
    }

    @Test(arguments: [1, 200])
    func aListingShowsTheDraftOverTheNewestVersion(limit: Int) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["dir/old": "old", "gone": "g", "kept/a": "a"], "name=d")
            try await api.put(["new": "new"], "name=d&target=dir/&draft=w")
            try await api.put(["up/1": "1"], "name=d&target=up&draft=w")
            try await api.edit("/edits/remove?name=d&path=gone&draft=w")
            #expect(try await Self.names(in: "", api, limit: limit) == ["dir/", "kept/", "up/"])
            #expect(try await Self.names(in: "/dir", api, limit: limit) == ["new", "old"])
            #expect(try await Self.names(in: "/up", api, limit: limit) == ["1"])
            let file = try await api.send(.get, "/drafts/entries/dir/new?name=d")
                .json(DirectoryPage.self)
            #expect(file.node.type == .file && file.node.size == 3 && file.entries.isEmpty)
            #expect(try await api.send(.get, "/drafts/entries/gone?name=d").status == 404)
            #expect(try await api.send(.get, "/drafts/entries?name=d&after=?").status == 400)
        }
    }

    @Test func aFileIsAnInertDownloadAndSupportsRanges() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["page.html": "old", "kept": "kept"], "name=d")
            try await api.put(["page.html": "<b>new"], "name=d&target=/&draft=w")
            let target = "/drafts/content/page.html?name=d&draft=w"
            let whole = try await api.send(.get, target)
            #expect(whole.text == "<b>new")
            #expect(whole.headers[.contentType] == "application/octet-stream")
            #expect(whole.headers[.contentSecurityPolicy] == "sandbox")
            let etag = try #require(whole.headers[.eTag])
            for (validator, text) in [(etag, "new"), ("\"other\"", "<b>new")] {
                let headers: HTTPFields = [.range: "bytes=3-", .ifRange: validator]
                #expect(try await api.send(.get, target, headers: headers).text == text)
            }
            #expect(try await api.send(.get, "/drafts/content/kept?name=d").text == "kept")
            #expect(try await api.send(.get, "/drafts/content?name=d").isProblem(.badRequest))
            try await api.perform(.delete, "/drafts?name=d&draft=w")
            #expect(try await api.send(.get, target).isProblem(.draftNotFound))
        }
    }

    @Test func aLongDownloadReleasesItsHold() async throws {
        try await InProcessAPI.run { api in
            let content = String(repeating: "x", count: (8 << 20) + 1)
            try await api.put(["large": content], "name=d&target=/&draft=w")
            let reply = try await api.send(.get, "/drafts/content/large?name=d")
            #expect(reply.body.count == content.utf8.count)
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test(arguments: ["entries", "content"])
    func readingNeedsTheReadScopeAndAVisibleDataset(route: String) async throws {
        try await InProcessAPI.run { api in
            try await api.put(["f": "1"], "name=d&target=/&draft=w")
            for (query, status) in [
                ("scopes=read", 200), ("scopes=ingest", 403), ("scopes=read&dataset=other", 404),
            ] {
                let reply = try await Team(api, query: query).send(
                    .get, "/drafts/\(route)/f?name=d")
                #expect(reply.status == status, "\(query)")
            }
        }
    }
}
