import ClusterCore
import Foundation
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Testing
import UploadService

@testable import IPFSServer
@testable import ingestd

/// The routes that know one pin per CID act on the caller's claims.
@Suite(.serialized, .timeLimit(.minutes(10))) struct OwnClaimTests {
    private let one = Array("one".utf8)
    private let two = Array("two".utf8)

    private func pinRequest(_ root: String, name: String) -> [UInt8] {
        Array(#"{"cid":"\#(root)","name":"\#(name)","meta":{"for":"\#(name)"}}"#.utf8)
    }

    private func waitForFetches(_ api: InProcessAPI) async throws {
        for job in try await api.fetcher.jobs() { _ = try await api.fetcher.wait(for: job.id) }
    }

    @Test func pinningAnOldVersionAddsAPlainPinWithoutAnUpload() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let old = try await team.store(one, "name=a")
            let new = try await team.store(two, "name=a")
            let reply = try await team.send(.post, "/pins/\(old)?fetch=true")
            let job = try JSONBody.decode(FetchDocument.self, from: reply.body)
            #expect(job.state == .pinned)
            #expect(try await team.send(.get, "/uploads/" + job.id).status == 404)
            #expect(try await api.references(to: old) == ["pin", "a@1"])
            #expect(try await team.send(.get, "/bases/a").json(BaseDocument.self).root == new)
        }
    }

    @Test func aRootThatTheTokenCannotSeeIsFetched() async throws {
        try await InProcessAPI.run { api in
            let root = try await Team(api).store(one, "name=a")
            _ = try await Team(api).send(.post, "/pins/\(root)?fetch=true")
            #expect(try await api.fetcher.jobs().map(\.state) == [.queued])
            #expect(try await api.references(to: root) == ["a@1"])
        }
    }

    @Test func moreReplicasOfAStoredRootThanThereArePeersAreRefused() async throws {
        try await InProcessAPI.run { api in
            let owner = try await Team(api)
            let root = try await owner.store(one, "name=a")
            #expect(
                try await owner.send(.post, "/pins/\(root)?fetch=true&replication=2").status == 409)
            #expect(try await api.fetcher.jobs().isEmpty)
        }
    }

    @Test func aReplacementRemovesTheClaimWithItsOwnName() async throws {
        try await InProcessAPI.run(fetchingFrom: MockGateway()) { api in
            let team = try await Team(api, scopes: "ingest,manage")
            let old = try await team.store(one, "name=p")
            _ = try await team.store(one, "name=other")
            let body = pinRequest(try await team.store(two, "name=next"), name: "p")
            #expect(try await team.send(.post, "/pinning/pins/" + old, bytes: body).status == 202)
            try await waitForFetches(api)
            #expect(try await api.references(to: old) == ["other@1"])
        }
    }

    @Test func aClaimOnAStoredRootCountsAgainstTheQuota() async throws {
        try await InProcessAPI.run { api in
            let root = try await Team(api).store(Team.content(1 << 20), "name=a")
            let team = try await Team(api, scopes: "read,ingest", quota: "100KiB")
            #expect(try await team.send(.post, "/pins/\(root)?fetch=true").isOverQuota)
            let compatible = try await Team(api.compatible, scopes: "read,ingest", quota: "100KiB")
            #expect(try await compatible.send(.post, "/pins/ipfs/\(root)").isOverQuota)
            #expect(try await api.references(to: root) == ["a@1"])
        }
    }

    @Test func kuboUpdateLeavesOtherDatasetsOfBothRootsAlone() async throws {
        try await InProcessAPI.run(fetchingFrom: MockGateway()) { api in
            let team = try await Team(api, scopes: "ingest,manage")
            _ = try await team.store(one, "name=keep")
            let old = try await team.store(one, "name=scratch")
            let new = try await team.store(two, "name=archive&replication-max=3")
            let reply = try await team.send(.post, "/api/v0/pin/update?arg=\(old)&arg=\(new)")
            #expect(reply.status == 200)
            #expect(try await api.references(to: old) == ["keep@1"])
            #expect(try await api.references(to: new) == ["scratch@2", "archive@1"])
            #expect(
                try await api.liveClaims(on: new).map(\.options.policy.replicationMax) == [1, 3])
        }
    }

    @Test func kuboRemovesOnlyTheCallersClaims() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "read,ingest,manage")
            let root = try await team.store(one, "name=mine")
            _ = try await Team(api).store(one, "name=theirs")
            let listed = try await team.send(.post, "/api/v0/pin/ls?names=true")
            #expect(listed.text.contains("mine") && !listed.text.contains("theirs"))
            let path = "/api/v0/pin/rm?arg=" + root
            #expect(try await api.send(.post, path).status == 409)
            #expect(try await team.send(.post, path).status == 200)
            #expect(try await team.send(.post, path).status == 403)
            #expect(try await api.references(to: root) == ["theirs@1"])
            #expect(try await api.send(.post, path).status == 200)
            #expect(try await api.references(to: root).isEmpty)
        }
    }

    @Test func eachOwnerHasItsOwnPinObjectOnASharedRoot() async throws {
        try await InProcessAPI.run { api in
            let first = try await Team(api, scopes: "ingest,manage")
            let second = try await Team(api, scopes: "read,ingest")
            let root = try await first.store(one, "name=first&meta-for=first")
            _ = try await second.send(
                .post, "/pinning/pins", bytes: pinRequest(root, name: "second"))
            for (team, name) in [(first, "first"), (second, "second")] {
                let status = try await team.send(.get, "/pinning/pins/" + root).json(
                    PinningStatus.self)
                #expect(status.pin.name == name)
                #expect(status.pin.meta == ["for": name])
                let list = try await team.send(.get, "/pinning/pins").json(PinningResults.self)
                #expect(list.results == [status])
            }
            #expect(try await first.send(.delete, "/pinning/pins/" + root).status == 202)
            #expect(try await first.send(.get, "/pinning/pins/" + root).status == 404)
            #expect(try await api.references(to: root) == ["second@1"])
        }
    }

    @Test func replacingAPinWithItsOwnRootRenamesIt() async throws {
        try await InProcessAPI.run(fetchingFrom: MockGateway()) { api in
            let team = try await Team(api, scopes: "ingest,manage")
            let root = try await team.store(one, "name=old")
            _ = try await Team(api).store(one, "name=theirs")
            for _ in 1...2 {
                let body = pinRequest(root, name: "new")
                #expect(
                    try await team.send(.post, "/pinning/pins/" + root, bytes: body).status == 202)
                try await waitForFetches(api)
                #expect(try await api.references(to: root) == ["new@1", "theirs@1"])
            }
        }
    }

    @Test func aTaggedVersionIsNotReplaced() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "ingest,manage")
            let (old, new) = (try await team.store(one, "name=a"), try await team.store(two))
            let claim = try #require(try await api.liveClaims(on: old).first)
            try await api.daemon.peer.driver.perform(.catalog(.addTag(claim.id, "paper")))
            let body = pinRequest(new, name: "a")
            let reply = try await team.send(.post, "/pinning/pins/" + old, bytes: body)
            #expect(reply.status == 409)
            #expect(try await api.references(to: new) == ["pin"])
        }
    }

    @Test func theCompatibilityListenerGivesEachOwnerAClaim() async throws {
        try await InProcessAPI.run { api in
            let root = try await Team(api).store(one, "name=photos&expire-in=1h")
            let team = try await Team(api.compatible, scopes: "read,ingest,manage")
            #expect(try await team.send(.post, "/pins/ipfs/" + root).status == 200)
            let updated = try await team.send(.post, "/pins/ipfs/\(root)?replication-max=2")
            #expect(try updated.json(PinDocument.self).replicationFactorMax == 2)
            let claims = try await api.liveClaims(on: root)
            #expect(claims.map(\.options.policy.replicationMax) == [2, 1])
            #expect(claims.map { $0.options.expireAt == nil } == [true, false])
            #expect(try await team.send(.delete, "/pins/ipfs/" + root).status == 200)
            #expect(try await api.references(to: root) == ["photos@1"])
        }
    }

    @Test func aReplacementSavedByTheReleaseRemovesOnlyAnUnsharedPin() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let root = try await team.store(one, "name=a")
            let saved = """
                {"job":{"id":"1","cid":"\(root)","name":"","created":"2020-01-31T12:00:00Z",
                "state":"queued","blocks":0,"bytes":0},"pin":"","replaces":"\(root)","canRead":true}
                """
            let job = try FetchJob(id: .random(), decoding: Array(saved.utf8))
            let (replaced, driver) = (try #require(job.replaces.first), api.daemon.peer.driver)
            #expect(try await driver.read { $0.claims(of: replaced).count } == 1)
            _ = try await team.store(one, "name=b")
            #expect(try await driver.read { $0.claims(of: replaced).isEmpty })
        }
    }
}
