import Foundation
import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer
@testable import ingestd

/// Datasets, uploads and quotas belong to owners, which outlive their tokens.
@Suite(.serialized) struct TokenOwnerTests {
    private static func rotate(_ name: String, _ query: String, in api: InProcessAPI) async throws
        -> Team
    {
        let reply = try await api.send(.post, "/tokens/\(name)/rotate?\(query)")
        return try Team(api, token: reply.json(TokenDocument.self))
    }

    private static func tokens(of api: InProcessAPI) async throws -> [TokenDocument] {
        try await api.send(.get, "/tokens").lines(TokenDocument.self)
    }

    private static func revoke(_ team: Team) async throws {
        try #require(try await team.api.send(.delete, "/tokens/" + team.id).status == 204)
        try await #require(team.api.daemon.api.revocations as? RevocationWorker).runOnce()
    }

    /// Each line begins with the suffix of a token, as `InProcessAPI.send` takes it.
    private static func writeTokenFile(_ lines: [String], of api: InProcessAPI) async throws {
        let configuration = api.daemon.configuration
        try (["admin admin"] + lines).map(InProcessAPI.token).joined(separator: "\n")
            .write(
                toFile: configuration.dataDirectory + "/tokens", atomically: true, encoding: .utf8)
        try await configuration.tokens?.file.reload(api.daemon.log) {}
        try #require(configuration.tokens?.file.failure == nil)
    }

    // MARK: Rotation

    @Test func aSuccessorHasTheSameOwnerPermissionsAndQuota() async throws {
        try await InProcessAPI.run { api in
            let old = try await Team(
                api, query: "name=lab&scopes=read,ingest&dataset=a*&dataset=b&quota=1000")
            _ = try await old.store([1], "name=b")
            let new = try await Self.rotate("lab", "overlap=1h", in: api)
            let listed = try await Self.tokens(of: api)
            #expect(listed.count == 2)
            for token in listed {
                #expect(token.owner == old.id && token.quotaBytes == 1000)
                #expect(token.scopes == ["ingest", "read"] && token.datasets == ["a*", "b"])
                #expect((token.expireAt == nil) == (token.id == new.id))
            }
            _ = try await new.store([2], "name=b")
            #expect(try await old.send(.get, "/ipfs/b@2").body == [2])
            #expect(try await new.upload(Team.content(2000), "name=b").isOverQuota)
        }
    }

    @Test func thePreviousTokenExpiresAfterTheOverlap() async throws {
        try await InProcessAPI.run { api in
            let old = try await Team(api)
            let path = try await old.open()
            let new = try await Self.rotate(old.id, "overlap=0s", in: api)
            #expect(try await old.send(.get, "/id").status == 401)
            #expect(try await new.append([1], to: path, isLast: true).status == 200)
        }
    }

    @Test func aSuccessorKeepsTheExpiryUnlessTheRequestSetsOne() async throws {
        try await InProcessAPI.run { api in
            _ = try await Team(api, query: "name=lab&scopes=read&expire-in=2h")
            let end = try #require(try await Self.tokens(of: api).first?.expireAt)
            #expect(try await api.send(.post, "/tokens/lab/rotate?overlap=3h").status == 400)
            let kept = try await api.send(.post, "/tokens/lab/rotate").json(TokenDocument.self)
            #expect(kept.expireAt == end)
            let extended = try await api.send(.post, "/tokens/lab/rotate?expire-in=30d")
            #expect(try #require(try extended.json(TokenDocument.self).expireAt) > end)
        }
    }

    @Test func revokingSeveralTokensByNameMustBeRequested() async throws {
        try await InProcessAPI.run { api in
            _ = try await Team(api, query: "name=lab&scopes=read")
            for _ in 0..<2 { _ = try await Self.rotate("lab", "", in: api) }
            let ids = try await Self.tokens(of: api).map(\.id)
            let refused = try await api.send(.delete, "/tokens/lab")
            #expect(refused.isProblem(.conflict) && refused.text.contains("--all"))
            #expect(ids.count == 3 && ids.allSatisfy(refused.text.contains))
            #expect(try await Self.tokens(of: api).count == 3)
            #expect(try await api.send(.delete, "/tokens/lab?all=true").status == 204)
            #expect(try await Self.tokens(of: api).isEmpty)
        }
    }

    @Test func aNameDoesNotSelectAmongTokensWithDifferentPermissions() async throws {
        try await InProcessAPI.run { api in
            _ = try await Team(api, query: "name=lab&scopes=read&expire-in=1h")
            _ = try await Team(api, query: "name=lab&scopes=ingest")
            #expect(try await api.send(.post, "/tokens/lab/rotate").status == 409)
            #expect(try await api.send(.delete, "/tokens/lab").status == 409)
            #expect(try await api.send(.delete, "/tokens/lab?all=true").status == 204)
            #expect(try await Self.tokens(of: api).isEmpty)
        }
    }

    @Test(arguments: [
        "scopes=read&dataset=", "scopes=read&dataset=a%0Ab", "scopes=admin&dataset=a",
    ])
    func anInvalidRestrictionCreatesNoToken(query: String) async throws {
        try await InProcessAPI.run { api in
            let reply = try await api.send(.post, "/tokens?" + query)
            #expect(reply.status == 400)
            #expect(try await Self.tokens(of: api).isEmpty)
        }
    }

    // MARK: Scopes and revocation

    @Test func theManageScopeRemovesOnlyItsOwnersVersions() async throws {
        try await InProcessAPI.run { api in
            let writer = try await Team(api, query: "name=lab&scopes=ingest")
            let manager = try await Team(api, query: "name=lab&scopes=manage")
            let stranger = try await Team(api, query: "name=other&scopes=read,manage")
            _ = try await writer.store([1], "name=data")
            #expect(try await writer.send(.delete, "/catalog/data/versions/1").status == 403)
            #expect(try await stranger.send(.delete, "/catalog/data/versions/1").status == 403)
            #expect(try await manager.upload([2], "name=data").status == 403)
            #expect(try await manager.send(.delete, "/catalog/data/versions/1").status == 200)
        }
    }

    @Test func anUploadDoesNotGetTheScopesOfItsOwnersOtherToken() async throws {
        try await InProcessAPI.run { api in
            _ = try await Team(api, query: "name=lab&scopes=admin")
            let writer = try await Team(api, query: "name=lab&scopes=ingest")
            let base = try await api.add(["file": "text"], "name=other")
            #expect(try await writer.upload([1], "base=\(base)").status >= 400)
        }
    }

    @Test(arguments: [
        ("scopes=ingest", UploadStatus.State.open), ("scopes=read", .aborted),
        ("scopes=ingest&dataset=other", .aborted),
    ])
    func anUploadSurvivesARevocationIfAnotherTokenCanContinueIt(
        permissions: String, expected: UploadStatus.State
    ) async throws {
        try await InProcessAPI.run { api in
            let author = try await Team(api, query: "name=lab&scopes=ingest&quota=1000")
            let other = try await Team(api, query: "name=lab&" + permissions)
            let path = try await author.open("name=data")
            try await Self.revoke(author)
            #expect(try await api.send(.get, path).json(UploadStatus.self).state == expected)
            guard expected == .open else { return }
            #expect(try await other.append([1], to: path, isLast: true).status == 200)
            #expect(try await other.upload(Team.content(2000)).isOverQuota)
        }
    }

    @Test func aRevocationCancelsExactlyTheFetchesOfThatToken() async throws {
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            var jobs: [(team: Team, path: String)] = []
            for text in ["first", "second"] {
                let team = try await Team(api, query: "name=lab&scopes=ingest")
                let reply = try await team.send(.post, "/pins/\(archive.raw(text))?fetch=true")
                jobs.append((team, try #require(reply.headers[.location])))
            }
            try await Self.revoke(jobs[0].team)
            for (job, expected) in zip(jobs, [FetchDocument.State.cancelled, .queued]) {
                #expect(
                    try await api.send(.get, job.path).json(FetchDocument.self).state == expected)
            }
        }
    }

    // MARK: Token files

    @Test func aReplacedFileTokenContinuesItsOwnersDataset() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["file": "one"], "name=data", as: "ingest")
            try await Self.writeTokenFile(["ingest ingest owner=lab"], of: api)
            // The token makes no further request.
            try await #require(api.daemon.api.revocations as? RevocationWorker).runOnce()
            try await Self.writeTokenFile(["new ingest owner=lab"], of: api)
            _ = try await api.add(["file": "two"], "name=data", as: "new")
            let clusterWide = try await Team(api, query: "name=lab&scopes=ingest")
            let versions = try await clusterWide.send(.get, "/catalog/data/versions")
            #expect(try versions.lines(CatalogVersion.self).map(\.version) == [2, 1])
        }
    }

    @Test func aFileTokenHasItsOwnersQuotaAndItsOwnRestriction() async throws {
        try await InProcessAPI.run { api in
            try await Self.revoke(Team(api, query: "name=lab&scopes=ingest&quota=1000"))
            try await Self.writeTokenFile(["new ingest owner=lab dataset=a*"], of: api)
            func upload(_ byteCount: Int, name: String) async throws -> InProcessAPI.Reply {
                try await api.send(
                    .post, "/uploads?name=\(name)", as: "new",
                    headers: [.uploadComplete: "?1", .contentLength: "\(byteCount)"],
                    bytes: Team.content(byteCount))
            }
            #expect(try await upload(100, name: "a1").status == 200)
            #expect(try await upload(100, name: "b").status == 403)
            #expect(try await upload(2000, name: "a2").isOverQuota)
        }
    }
}
