import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

/// Edits that go to a draft, and their commit.
@Suite(.serialized) struct DraftRouteTests {
    private static func changes(_ query: String, in api: InProcessAPI) async throws
        -> DraftChangesPage
    {
        try await api.send(.get, "/drafts/changes?" + query).json(DraftChangesPage.self)
    }

    @Test(arguments: [false, true])
    func aCommitMakesOneVersionFromAllKindsOfWrites(isLarge: Bool) async throws {
        try await InProcessAPI.run { api in
            let rest = isLarge ? InProcessAPI.manyFiles : [:]
            try await api.addTree(rest.merging(["dir/old": "old", "gone": "g"]) { $1 }, "name=d")
            try await api.addTree(["f": "copied"], "name=source")
            try await api.put(["new": "new"], "name=d&target=dir/&draft=w")
            try await api.put(["up/1": "1"], "name=d&target=up&draft=w", hasLength: false)
            try await api.edit("/edits/remove?name=d&path=gone&draft=w")
            try await api.edit("/edits/move?name=d&from=dir&to=moved&draft=w")
            try await api.edit("/edits/copy?name=d&from=source/f&to=up/&draft=w")
            #expect(try await api.versionNumbers(of: "d") == [1])
            try await api.perform(.delete, "/catalog/source?keep-for=none")

            #expect(try await api.edit("/drafts/commit?name=d&draft=w").version == 2)
            #expect((try await api.layerCount(of: "d") > 0) == isLarge)
            let files = ["moved/old": "old", "moved/new": "new", "up/1": "1", "up/f": "copied"]
            try await api.expectTree(rest.merging(files) { $1 }, in: "d")
            #expect(try await api.send(.get, "/drafts").lines(DraftDocument.self) == [])
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func aDraftCreatesItsDatasetAndFixesTheOptions() async throws {
        try await InProcessAPI.run { api in
            let options = "profile=unixfs-v1-2025"
            try await api.put(InProcessAPI.manyFiles, "name=d&target=/&draft=w&" + options)
            try await api.put(["f": "1"], "name=d&target=f&draft=w")
            try await api.edit("/drafts/commit?name=d&draft=w&if-version=0")
            try await api.expectTree(
                InProcessAPI.manyFiles.merging(["f": "1"]) { $1 }, in: "d", options)
        }
    }

    @Test func aCommitThatChangesNothingEmptiesTheDraft() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": "1"], "name=d")
            try await api.put(["f": "1"], "name=d&target=f&draft=w")
            #expect(try await !api.edit("/drafts/commit?name=d&draft=w").changed)
            #expect(try await api.versionNumbers(of: "d") == [1])
            #expect(
                try await api.send(.post, "/drafts/commit?name=d&draft=w").isProblem(.draftNotFound)
            )
        }
    }

    @Test func changesAreListedInPages() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "1", "c": "3"], "name=d")
            try await api.put(["a": "changed", "b": "2"], "name=d&target=/&draft=w")
            try await api.edit("/edits/remove?name=d&path=c&draft=w")
            let first = try await Self.changes("name=d&limit=2", in: api)
            let second = try await Self.changes("name=d&after=\(#require(first.next))", in: api)
            let all = (first.changes + second.changes).map { "\($0.change) \($0.path)" }
            #expect(all == ["changed a", "added b", "removed c"] && second.next == nil)
        }
    }

    @Test func conflictsAreReportedWhenTheyAreWritten() async throws {
        try await InProcessAPI.run { api in
            try await api.put(["f": "1"], "name=d&target=f&draft=w")
            #expect(
                try await api.post(["x": "2"], "name=d&target=f/x&draft=w").isProblem(.typeConflict)
            )
            for edit in ["remove?path=x", "move?from=x&to=y"] {
                #expect(
                    try await api.send(.post, "/edits/\(edit)&name=d&draft=w").isProblem(.notFound))
            }
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func repeatedRequestsWithKeysSucceed() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "1", "b": "2"], "name=d")
            for target in [
                "/edits/remove?name=d&path=a&draft=w", "/edits/move?name=d&from=b&to=c&draft=w",
                "/drafts/commit?name=d&draft=w",
            ] {
                let first = try await api.edit(target, key: "k")
                #expect(try await api.edit(target, key: "k").version == first.version)
            }
            try await api.expectTree(["c": "2"], in: "d")
        }
    }

    @Test func oneOfSeveralDraftsMustBeNamed() async throws {
        try await InProcessAPI.run { api in
            for draft in ["x", "y"] {
                try await api.put([draft: "1"], "name=d&target=/&draft=\(draft)")
            }
            #expect(
                try await api.send(.get, "/drafts/changes?name=d").isProblem(.ambiguousReference))
            try await api.edit("/drafts/commit?name=d&draft=x")
            #expect(try await api.send(.get, "/drafts?name=d").json(DraftDocument.self).name == "y")
        }
    }

    @Test func discardingNeedsTheManageScope() async throws {
        try await InProcessAPI.run { api in
            let writer = try await Team(api, query: "name=lab&scopes=ingest")
            let manager = try await Team(api, query: "name=lab&scopes=manage")
            _ = try await writer.store([1], "name=d&target=f&draft=w")
            #expect(try await writer.send(.delete, "/drafts?name=d&draft=w").status == 403)
            #expect(
                try await manager.send(.delete, "/drafts?name=d&draft=w").json(DraftDocument.self)
                    .bytes
                    == 1)
            #expect(try await writer.send(.get, "/drafts").lines(DraftDocument.self) == [])
        }
    }
}
