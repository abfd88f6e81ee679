import IngestAPI
import Multiformats
import Testing

/// A token that is restricted to the datasets `lab*`, and an unrestricted one of the same owner.
@Suite(.serialized, .timeLimit(.minutes(10))) struct RestrictedUploadTests {
    private let secret = Array("secret".utf8)

    private func run(_ body: (InProcessAPI, _ restricted: Team, _ full: Team) async throws -> Void)
        async throws
    {
        try await InProcessAPI.run(fetchingFrom: MockGateway()) { api in
            let restricted = try await Team(api, scopes: "read,ingest,manage&name=o&dataset=lab*")
            try await body(api, restricted, Team(api, scopes: "read,ingest&name=o"))
        }
    }

    @Test func everyAddNeedsAnAdmittedName() async throws {
        try await run { _, restricted, _ in
            let root = try await restricted.store([1], "name=lab")
            for name in ["", "other"] {
                for path in [
                    "/uploads?name=", "/pins/\(root)?fetch=true&name=",
                    "/api/v0/pin/add?arg=\(root)&name=",
                ] {
                    let reply = try await restricted.send(.post, path + name)
                    #expect(
                        reply.status == 403 && reply.text.contains("restricted to certain"),
                        "\(path)")
                }
            }
        }
    }

    @Test func anArchiveWithSeveralRootsIsRejected() async throws {
        try await run { api, restricted, _ in
            var archive = TestArchive()
            let roots = [try archive.raw("first"), try archive.raw("second")]
            let reply = try await restricted.upload(
                archive.bytes(roots: roots), "format=car&name=lab")
            #expect(reply.status == 400 && reply.text.contains("one root per upload"))
            #expect(try await api.send(.get, "/pins").body.isEmpty)
        }
    }

    @Test func theBlocksOfAnotherDatasetCannotBeTaken() async throws {
        try await run { api, restricted, full in
            let root = try await full.store(secret, "name=private&cid-version=1")
            for base in [root, "private"] {
                #expect(try await restricted.send(.get, "/bases/\(base)/blocks").status == 404)
                #expect(
                    try await restricted.send(.post, "/uploads?name=lab&base=" + base).status == 404
                )
            }
            let empty = TestArchive().bytes(roots: [try CID(root)])
            #expect(try await restricted.upload(empty, "format=car&name=lab").status == 400)
            let fetch = try await restricted.send(.post, "/api/v0/pin/add?name=lab&arg=" + root)
            #expect(fetch.text.contains("cannot fetch block"))
            #expect(try await api.references(to: root) == ["private@1"])
        }
    }

    @Test func theUnreachableBlocksOfASharedRootAreNotReusable() async throws {
        try await run { _, restricted, full in
            var archive = TestArchive()
            let root = try archive.raw("shared")
            _ = try await restricted.store(archive.bytes(roots: [root]), "format=car&name=lab")
            _ = try archive.raw("secret")
            _ = try await full.store(archive.bytes(roots: [root]), "format=car&name=private")
            let reply = try await restricted.send(.get, "/bases/lab/blocks")
            #expect(reply.status == 200 && reply.body.isEmpty)
        }
    }

    @Test func anUploadWithWiderRightsCannotBeContinued() async throws {
        try await run { _, restricted, full in
            let path = try await full.open("format=car&name=lab")
            #expect(try await restricted.append([], to: path).status == 404)
            #expect(try await restricted.append([], to: restricted.open("name=lab")).status == 204)
        }
    }

    @Test func theCompatibilityListenerShowsOnlyAdmittedNames() async throws {
        try await InProcessAPI.run { api in
            let restricted = try await Team(api.compatible, scopes: "read,ingest&dataset=lab*")
            let full = try await Team(api)
            let shared = try await restricted.store([1], "name=lab")
            _ = try await full.store([1], "name=private")
            let root = try await full.store(secret, "name=private")
            let queued = try MockGateway.cid(ofLeaf: "queued")
            _ = try await full.send(.post, "/pins/\(queued)?fetch=true&name=private")
            for path in ["/pins", "/allocations", "/pins/" + shared, "/allocations/" + shared] {
                let text = try await restricted.send(.get, path).text
                #expect(text.contains(shared) && !text.contains("private"), "\(path)")
            }
            #expect(try await restricted.send(.get, "/allocations/" + root).status == 404)
            #expect(try await restricted.send(.get, "/pins/" + root).text.contains("unpinned"))
            _ = try await restricted.send(.post, "/pins/ipfs/\(root)?name=lab")
            #expect(try await api.references(to: root) == ["private@2"])
        }
    }

    @Test func listingsShowOnlyAdmittedNames() async throws {
        try await run { _, restricted, full in
            _ = try await restricted.store([1], "name=lab")
            let shared = try await full.store([1], "name=private")
            let root = try await full.store(secret, "name=private")
            let upload = try await full.open("name=private")
            _ = try await full.send(.post, "/pins/\(root)?fetch=true&name=private")
            #expect(try await restricted.send(.get, upload).status == 404)
            #expect(try await restricted.send(.get, "/pinning/pins/" + root).status == 404)
            for path in ["/uploads", "/fetches"] {
                let reply = try await restricted.send(.get, path)
                #expect(reply.status == 200 && reply.body.isEmpty)
            }
            let pins = try await restricted.send(.get, "/pinning/pins").json(PinningResults.self)
            #expect(pins.count == 1 && pins.results.map(\.pin.name) == ["lab"])
            let kubo = try await restricted.send(.post, "/api/v0/pin/ls?names=true").text
            #expect(kubo.contains(shared) && !kubo.contains(root) && !kubo.contains("private"))
        }
    }
}
