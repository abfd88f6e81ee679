import HTTPTypes
import IngestAPI
import Multiformats
import Testing

@testable import IngestServer
@testable import ingestd

@Suite(.serialized) struct OwnershipTests {
    @Test func onlyItsOwnerOrAnAdminControlsAnUpload() async throws {
        try await InProcessAPI.run { api in
            let (owner, reader) = (try await Team(api), try await Team(api, scopes: "read,ingest"))
            let path = try await owner.open("name=model")
            #expect(try await reader.append([1], to: path, isLast: true).status == 404)
            #expect(try await reader.send(.head, path).status == 404)
            #expect(try await reader.send(.delete, path).status == 404)
            #expect(try await reader.send(.get, path).json(UploadStatus.self).owner == owner.id)
            #expect(try await Team(api).send(.get, path).status == 404)
            #expect(try await Team(api).send(.get, "/uploads").lines(UploadStatus.self).isEmpty)
            #expect(try await owner.send(.get, "/uploads").lines(UploadStatus.self).count == 1)
            #expect(try await owner.append([2], to: path).status == 204)
            #expect(try await api.send(.delete, path).status == 204)
        }
    }

    @Test func everyRequestThatChangesAnUploadIsAudited() async throws {
        try await InProcessAPI.run { api in
            for method in [HTTPRequest.Method.patch, .delete] {
                let match = try api.responder.table.match(method, RequestTarget("/uploads/1").path)
                #expect(match.route.traits.contains(.audited))
            }
        }
    }

    @Test func eachTokenHasItsOwnIdempotencyKeys() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            let (first, second) = (try await Team(api), try await Team(api))
            let root = try await first.store([1], "name=nightly", key: "key")
            let other = try await second.store([2], "name=nightly", key: "key")
            #expect(try await api.send(.get, "/ipfs/" + other).body == [2])
            #expect(try await first.upload([1], "name=renamed", key: "key").status == 409)
            let repeated = try await first.upload([1], "name=nightly", key: "key")
            #expect(repeated.status == 200 && repeated.text.contains(root))
        }
    }

    @Test(arguments: ["", "/recover", "?update=true&replication=1"])
    func anIngestTokenDoesNotSeeAnotherOwnersMetadata(suffix: String) async throws {
        try await InProcessAPI.run { api in
            let (owner, other) = (try await Team(api), try await Team(api))
            let root = try await owner.store([1], "name=merger-plan&meta-client=acme")
            let hidden = try await other.send(.post, "/pins/" + root + suffix)
            #expect(hidden.status == 200)
            #expect(!hidden.text.contains("acme") && !hidden.text.contains("merger-plan"))
            #expect(try await owner.send(.post, "/pins/" + root + suffix).text.contains("acme"))
        }
    }

    @Test func theOwnerEntryDoesNotCountAgainstTheMetadataLimit() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let query = "meta-k=" + String(repeating: "v", count: (16 << 10) - 1)
            // The second upload merges with the pin.
            for _ in 0..<2 { #expect(try await team.upload([1], query).status == 200) }
            #expect(try await team.upload([2], query + "v").status == 400)
        }
    }

    @Test func revocationAbortsOnlyThatTokensUploadsAndFetches() async throws {
        try await InProcessAPI.run { api in
            let (revoked, other) = (try await Team(api), try await Team(api))
            let paths = [try await revoked.open(), try await other.open()]
            var archive = TestArchive()
            let fetch = try await revoked.send(.post, "/pins/\(archive.raw("x"))?fetch=true")
            #expect(try await api.send(.delete, "/tokens/" + revoked.id).status == 204)
            try await #require(api.daemon.api.revocations as? RevocationWorker).runOnce()
            var states: [UploadStatus.State] = []
            for path in paths {
                states.append(try await api.send(.get, path).json(UploadStatus.self).state)
            }
            #expect(states == [.aborted, .open])
            let job = try await api.send(.get, try #require(fetch.headers[.location]))
            #expect(try job.json(FetchDocument.self).state == .cancelled)
        }
    }

    @Test func aPathOfTheMaximumLengthFitsInAPartHeader() async throws {
        try await InProcessAPI.run { api in
            let name = String(repeating: "%C3%A9", count: 2000)
            let path =
                Array(repeating: name, count: 8).joined(separator: "/") + "/"
                + String(repeating: "a", count: 758)
            let root = try await api.add([path: "content"], "")
            let decoded = path.replacing("%C3%A9", with: "é")
            #expect("d/".utf8.count + decoded.utf8.count == 32 << 10)
            #expect(try await api.send(.get, "/datasets/" + root).status == 200)
        }
    }
}
