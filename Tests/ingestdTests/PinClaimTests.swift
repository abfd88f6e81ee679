import HTTPTypes
import IngestAPI
import Multiformats
import Testing

@testable import IngestServer

/// The released pin routes, where several claims share a root.
@Suite(.serialized) struct PinClaimTests {
    @Test func deletingARemovedNameSparesTheLivePin() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("same", to: "scratch")
            try await api.perform(.delete, "/pins/scratch?keep-for=1h")
            try await api.addVersions("same", to: "archive")
            #expect(
                try await api.send(.delete, "/pins/scratch?keep-for=none").json(PinDocument.self)
                    .name
                    == "scratch")
            #expect(try await api.versionNumbers(of: "archive") == [1])
            #expect(try await api.versionNumbers(of: "scratch", "removed=true") == [])
        }
    }

    @Test func deletingTheRemovedClaimsOfARootSparesTheLiveOnes() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("same", to: "scratch")
            try await api.addVersions("same", to: "thesis")
            try await api.perform(.delete, "/pins/scratch?keep-for=1h")
            let path = "/removed-pins/" + (try await api.newestVersion(of: "thesis").pin.root)
            #expect(try await api.send(.delete, path).json(PinDocument.self).name == "scratch")
            #expect(try await api.send(.delete, path).status == 404)
            #expect(try await api.send(.delete, "/removed-pins/thesis").status == 404)
            #expect(try await api.versionNumbers(of: "thesis") == [1])
            #expect(try await api.versionNumbers(of: "scratch", "removed=true") == [])
        }
    }

    @Test func aNameIsRestoredWhileItsRootIsPinned() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("same", to: "old")
            try await api.perform(.delete, "/pins/old?keep-for=1h")
            try await api.addVersions("same", to: "new")
            let reply = try await api.send(.post, "/pins/old")
            #expect(reply.headers[.pinRestored] == "true")
            #expect(try reply.json(PinDocument.self).name == "old")
            #expect(try await api.versionNumbers(of: "old") == [1])
        }
    }

    @Test func theOtherCIDVersionOfARemovedRootIsUnaffected() async throws {
        try await InProcessAPI.run { api in
            let v0 = try await api.send(
                .post, "/uploads?name=v0", headers: [.uploadComplete: "?1"], body: "x"
            )
            .json(AddedOutput.self)
            let root = try #require(v0.cid)
            let v1 = try await api.send(
                .post, "/uploads?name=v1&cid-version=1&raw-leaves=false",
                headers: [.uploadComplete: "?1"], body: "x"
            ).json(AddedOutput.self)
            let twin = try CID(root).asV1
            try #require(v1.cid == twin.description)
            try await api.perform(.delete, "/pins/\(root)?keep-for=1h")
            #expect(try await api.send(.post, "/pins/\(root)").headers[.pinRestored] == "true")
            try await api.perform(.delete, "/pins/\(root)?keep-for=1h")
            try await api.perform(.delete, "/pins/\(root)?keep-for=none")
            #expect(try await api.versionNumbers(of: "v0", "removed=true") == [])
            #expect(try await api.versionNumbers(of: "v1") == [1])
        }
    }

    @Test func anUpdateByNameChangesOneVersion() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("same", to: "a")
            try await api.addVersions("same", to: "b")
            let pin = try await api.send(.post, "/pins/a@1?update=true&meta-k=v")
                .json(PinDocument.self)
            #expect(pin.name == "a" && pin.metadata["k"] == "v")
            let other = try await api.send(.get, "/allocations/b").json(PinDocument.self)
            #expect(other.name == "b" && other.metadata["k"] == nil)
        }
    }

    @Test func byCIDAManagerRemovesItsOwnClaimsAndAnAdminAll() async throws {
        try await InProcessAPI.run { api in
            let manager = try await Team(api, scopes: "ingest,manage")
            let other = try await Team(api)
            let root = try await manager.store([1], "name=mine")
            _ = try await other.store([1], "name=a")
            _ = try await other.store([1], "name=b")
            #expect(try await manager.send(.delete, "/pins/\(root)").headers[.pinClaims] == "1")
            #expect(try await manager.send(.delete, "/pins/\(root)").isProblem(.pinNotFound))
            let all = try await api.send(.delete, "/pins/\(root)?all=true")
            #expect(all.headers[.pinClaims] == "2")
        }
    }

    @Test func restoringByCIDRevivesOnlyTheCallersClaim() async throws {
        try await InProcessAPI.run { api in
            let first = try await Team(api, scopes: "ingest,manage")
            let second = try await Team(api, scopes: "ingest,manage")
            let root = try await first.store([1], "name=first")
            _ = try await second.store([1], "name=second")
            for team in [first, second] {
                #expect(try await team.send(.delete, "/pins/\(root)?keep-for=1h").status == 200)
            }
            #expect(try await first.send(.post, "/pins/\(root)").headers[.pinRestored] == "true")
            #expect(try await first.send(.post, "/pins/\(root)").headers[.pinRestored] == "false")
            #expect(try await api.versionNumbers(of: "first") == [1])
            #expect(try await api.versionNumbers(of: "second") == [])
        }
    }

    @Test func theReleasedListingShowsEachRootOnceAndMarksSharedOnes() async throws {
        try await InProcessAPI.run { api in
            let roots = try await api.addVersions("again", "shared", "tagged", "again", to: "d")
            try await api.addVersions("shared", to: "other")
            try await api.perform(.put, "/catalog/d/tags/t?version=3")
            let listed = try await api.send(.get, "/datasets?name=d").lines(DatasetDocument.self)
            #expect(listed.map(\.root) == [roots[0], roots[2], roots[1]])
            #expect(listed.map(\.version) == [4, 3, 2])
            #expect(listed.map(\.isPrunable) == [true, false, false])
            #expect(listed.allSatisfy { $0.name == "d" })
        }
    }

    @Test func searchFindsARootByAnyOfItsNames() async throws {
        try await InProcessAPI.run { api in
            let roots = try await api.addVersions("same", to: "production")
            try await api.addVersions("same", to: "staging")
            let overview = try await api.send(.get, "/overview?search=prod")
                .json(OverviewDocument.self)
            #expect(overview.datasets.map(\.root) == roots)
        }
    }
}
