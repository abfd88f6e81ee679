import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

@Suite(.serialized) struct CatalogRouteTests {
    @Test func datasetsAndVersionsArePaged() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", "3", to: "%C3%A4%25")
            try await api.addVersions("1", to: "%C3%B6")
            let first = try await api.send(.get, "/catalog?limit=1")
            let rest = try await api.send(
                .get, "/catalog?after=\(try #require(first.headers[.nextPage]))")
            #expect(try first.lines(CatalogEntry.self).map(\.name) == ["ä%"])
            #expect(try first.json(CatalogEntry.self).latest?.version == 3)
            #expect(try rest.lines(CatalogEntry.self).map(\.name) == ["ö"])
            #expect(rest.headers[.nextPage] == nil)
            let page = try await api.send(.get, "/catalog/%C3%A4%25/versions?limit=2")
            let cursor = try #require(page.headers[.nextPage])
            #expect(try await api.versionNumbers(of: "%C3%A4%25", "after=\(cursor)") == [1])
        }
    }

    @Test(arguments: [
        "GET /catalog?after=x", "GET /catalog?typo=1", "GET /catalog/d/versions?after=x",
        "GET /catalog/d/versions/a%20b", "GET /resolve", "POST /catalog/d?name=e",
        "POST /catalog/d?unset=expiry", "POST /catalog/d?retention=off&keep-last=1",
        "POST /catalog/d/rename", "POST /catalog/d/rename?to=a%0Ab", "POST /catalog/d/prune",
        "POST /catalog/d/prune?keep-last=0", "POST /catalog/d/versions", "PUT /catalog/d/tags/7",
        "DELETE /catalog/d?keepfor=1h", "DELETE /catalog/d?keep-for",
        "POST /catalog/d/versions?owner=none&root=bafkqaaa",
    ])
    func invalidRequestsChangeNothing(request: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "d")
            let words = request.split(separator: " ").map(String.init)
            let reply = try await api.send(#require(HTTPRequest.Method(words[0])), words[1])
            #expect(reply.isProblem(.badParameter), "\(reply.text)")
            #expect(try await api.versionNumbers(of: "d") == [1])
        }
    }

    @Test func aPolicyChangeKeepsWhatItOmits() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "d")
            try await api.perform(.post, "/catalog/d?keep-last=3&meta-lab=x&shard-size=1MiB")
            let entry = try await api.send(.post, "/catalog/d?keep-daily=7").json(CatalogEntry.self)
            #expect(entry.policy.retention?.keepLast == 3 && entry.policy.retention?.keepDaily == 7)
            #expect(entry.policy.shardSize == 1 << 20)
            #expect(entry.latest?.metadata == ["lab": "x"])
            let cleared = try await api.send(.post, "/catalog/d?retention=off&unset=meta-lab")
                .json(CatalogEntry.self)
            #expect(cleared.policy.retention == nil && cleared.policy.metadata.isEmpty)
        }
    }

    @Test func aTagProtectsItsVersion() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addVersions("1", "2", to: "d")[0]
            try await api.perform(.put, "/catalog/d/tags/paper?version=1")
            for target in ["/catalog/d/versions/1", "/catalog/d", "/pins/d@1", "/pins/\(root)"] {
                #expect(try await api.send(.delete, target).isProblem(.versionTagged), "\(target)")
            }
            try await api.perform(.delete, "/catalog/d/tags/paper")
            try await api.perform(.delete, "/catalog/d/versions/1")
            #expect(try await api.versionNumbers(of: "d") == [2])
        }
    }

    @Test func restoringUndoesOnlyTheLastRemoval() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", "3", to: "d")
            try await api.perform(.delete, "/catalog/d/versions/2?keep-for=1h")
            try await api.perform(.delete, "/catalog/d?keep-for=1h")
            #expect(try await api.send(.get, "/catalog").body.isEmpty)
            let removed = try await api.send(.get, "/catalog?removed=true").json(CatalogEntry.self)
            #expect(removed.removedVersions == 3)
            try await api.perform(.post, "/catalog/d/restore")
            #expect(try await api.versionNumbers(of: "d") == [3, 1])
            try await api.perform(.post, "/catalog/d/versions/2/restore")
            #expect(try await api.versionNumbers(of: "d") == [3, 2, 1])
        }
    }

    @Test func aStoredRootBecomesAVersionWithoutData() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addVersions("1", "2", to: "d")[0]
            let added = try await api.send(.post, "/catalog/d/versions?root=\(root)&message=undo")
                .json(CatalogVersion.self)
            #expect(added.version == 3 && added.message == "undo" && added.pin.root == root)
            let hidden = try await api.send(.post, "/catalog/e/versions?root=\(root)", as: "ingest")
            #expect(hidden.isProblem(.pinNotFound))
        }
    }

    @Test func renamingAndTransferringKeepTheVersions() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            try await api.addVersions("1", "2", to: "d")
            try await api.perform(.post, "/catalog/d/rename?to=e")
            #expect(try await api.send(.post, "/catalog/e/transfer?to=nobody").status == 404)
            try await api.perform(.post, "/catalog/e/transfer?to=\(team.id)")
            let entry = try await team.send(.get, "/catalog/e").json(CatalogEntry.self)
            #expect(entry.owner == team.id && entry.versions == 2)
            #expect(try await api.send(.get, "/catalog/e?own=true").isProblem(.pinNotFound))
        }
    }

    @Test func onlyManageMayRemoveOrSetRetention() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            for (scopes, status) in ["ingest": 403, "ingest,manage": 200] {
                let team = try await Team(api, scopes: scopes)
                _ = try await team.store([1], "name=d")
                #expect(try await team.send(.put, "/catalog/d/tags/t").status == 200)
                #expect(try await team.send(.delete, "/catalog/d/tags/t").status == status)
                #expect(try await team.send(.post, "/catalog/d?keep-last=1").status == status)
                #expect(try await team.send(.post, "/catalog/d/prune?keep-last=1").status == status)
                #expect(try await team.send(.delete, "/catalog/d").status == status)
            }
        }
    }

    @Test func anotherOwnersDatasetIsHiddenOrReadOnly() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "d")
            for (scopes, status) in ["manage": 404, "read,manage": 403] {
                let team = try await Team(api, scopes: scopes)
                #expect(try await team.send(.delete, "/catalog/d").status == status)
                #expect(try await team.send(.post, "/catalog/d/rename?to=e").status == status)
                #expect(try await team.send(.get, "/catalog").body.isEmpty == (status == 404))
            }
        }
    }

    @Test func anAdminMustNameTheOwnerToRemoveItsData() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            _ = try await team.store([1], "name=d")
            for path in ["/catalog/d", "/catalog/d/versions/1"] {
                #expect(try await api.send(.delete, path).isProblem(.conflict))
            }
            #expect(try await api.send(.delete, "/catalog/d?owner=" + team.id).status == 200)
        }
    }

    @Test func aReadOnlyClusterRefusesEveryChange() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addVersions("1", "2", to: "d")[0]
            try await api.perform(.post, "/modes/read-only")
            let changes: [(HTTPRequest.Method, String)] = [
                (.post, "?keep-last=1"), (.post, "/rename?to=e"), (.delete, ""), (.put, "/tags/t"),
                (.delete, "/versions/1"), (.post, "/prune?keep-last=1"),
                (.post, "/versions?root=\(root)"),
            ]
            for (method, suffix) in changes {
                let reply = try await api.send(method, "/catalog/d" + suffix)
                #expect(reply.isProblem(.readOnly), "\(method) \(suffix)")
            }
        }
    }

    @Test func restoringRespectsTheQuota() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "ingest,manage", quota: "1MiB")
            _ = try await team.store(Team.content(600_000, seed: 1), "name=old")
            #expect(try await team.send(.delete, "/catalog/old?keep-for=1h").status == 200)
            _ = try await team.store(Team.content(600_000, seed: 2), "name=new")
            #expect(try await team.send(.post, "/catalog/old/restore").isOverQuota)
        }
    }
}
