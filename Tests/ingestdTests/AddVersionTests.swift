import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import Testing

@testable import ingestd

@Suite(.serialized, .timeLimit(.minutes(10))) struct AddVersionTests {
    private struct CompletedUpload: Decodable {
        let dataset: AddedVersion
    }

    private let one = Array("one".utf8)
    private let two = Array("two".utf8)

    @Test func responsesAndTheStatusReportTheVersion() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let expected = AddedVersion(name: "a\"b", version: 1, created: true)
            let first = try await team.upload(one, "name=a%22b&if-version=0", key: "k")
            #expect(try first.json(AddedOutput.self).dataset == expected)
            let replay = try await team.upload(one, "name=a%22b&if-version=0", key: "k")
            #expect(try replay.json(CompletedUpload.self).dataset == expected)
            let status = try await team.send(.get, #require(first.headers[.location]))
            #expect(try status.json(UploadStatus.self).dataset == expected)
            let again = try await team.upload(one, "name=a%22b").json(AddedOutput.self)
            #expect(again.dataset == AddedVersion(name: "a\"b", version: 1, created: false))
            #expect(try await team.upload(two).json(AddedOutput.self).dataset == nil)
        }
    }

    @Test func aVersionRecordsItsAuthorMessageAndCIDOptions() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let root = try await team.store(
                one, "name=a&message=first&version-number=7&hash=blake3")
            let claim = try #require(try await api.liveClaims(on: root).first)
            #expect(claim.reference == "a@7")
            #expect(claim.author == team.id)
            #expect(claim.version?.message == "first")
            #expect(claim.version?.cidOptions == "profile=unixfs-v0-2015&hash=blake3")
        }
    }

    @Test func aVersionInheritsWhatItsRequestOmitsExceptAnExpiry() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            _ = try await team.store(one, "name=a&shard-size=1MiB&replication-max=3&expire-in=1h")
            let root = try await team.store(two, "name=a")
            let options = try #require(try await api.liveClaims(on: root).first).options
            #expect(options.shardLimitByteCount == 1 << 20)
            #expect(options.policy.replicationMax == 3)
            #expect(options.expireAt == nil)
            let third = try await team.store([3], "name=a&shard-size=100MiB")
            let explicit = try await api.liveClaims(on: third).first?.options.shardLimitByteCount
            #expect(explicit == 100 << 20)
        }
    }

    @Test func anOutdatedConditionFailsBeforeTheUploadOpens() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            _ = try await team.store(one, "name=a")
            let reply = try await team.send(.post, "/uploads?name=a&if-version=0")
            #expect(reply.status == 409)
            #expect(reply.text.contains("version-conflict"))
            #expect(try await team.send(.get, "/uploads").body.isEmpty)
        }
    }

    @Test func aConditionThatFailsAtTheCommitLeavesNothing() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let path = try await team.open("name=a&if-version=0")
            _ = try await team.store(one, "name=a")
            let reply = try await team.append(two, to: path, isLast: true)
            #expect(reply.text.contains("version-conflict"))
            #expect(try await team.send(.get, path).json(UploadStatus.self).state == .aborted)
            let peer = api.daemon.peer
            #expect(try await peer.driver.read { $0.shardCount } == 1)
            while peer.commits.storage.roots.uploads.count > 1 {
                try await Task.sleep(for: .milliseconds(10))
            }
        }
    }

    @Test func onlyTheRepeatedClaimMakesAnExpiryTooShort() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let root = try await team.store(one, "name=archive")
            #expect(try await team.upload(one, "name=scratch&expire-in=1h").status == 200)
            #expect(try await api.references(to: root) == ["scratch@1", "archive@1"])
            let upload = try await team.upload(one, "name=archive&expire-in=1h")
            #expect(upload.text.contains("pinned-longer"))
            let pin = try await team.send(
                .post, "/pins/\(root)?fetch=true&name=archive&expire-in=1h")
            #expect(pin.text.contains("pinned-longer"))
        }
    }

    @Test func theFurtherRootsOfAnArchiveArePlainPins() async throws {
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            let roots = [try archive.raw("first"), try archive.raw("second")]
            _ = try await Team(api).store(
                archive.bytes(roots: roots), "format=car&name=a&message=m&if-version=0")
            #expect(try await api.references(to: "\(roots[0])") == ["a@1"])
            #expect(try await api.references(to: "\(roots[1])") == ["pin"])
        }
    }

    @Test func aBaseCanBeANumberedVersion() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let first = try await team.store(one, "name=a")
            _ = try await team.store(two, "name=a")
            #expect(try await team.send(.get, "/bases/a@1").json(BaseDocument.self).root == first)
            #expect(try await team.send(.get, "/bases/a@3").status == 404)
            let added = try await team.upload(one, "name=b&base=a@1").json(AddedOutput.self)
            #expect(added.storedBytes == 0)
        }
    }

    @Test func theDefaultBaseIsNeverAnotherOwnersDataset() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            let team = try await Team(api, scopes: "read,ingest")
            let other = try await Team(api).store(one, "name=data")
            #expect(try await team.send(.get, "/bases/data?own=true").status == 404)
            #expect(try await team.send(.get, "/bases/data").json(BaseDocument.self).root == other)
            let own = try await team.store(two, "name=data")
            let base = try await team.send(.get, "/bases/data?own=true").json(BaseDocument.self)
            #expect(base.root == own)
        }
    }
}
