import HTTPTypes
import IngestAPI
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// `lab` has the dataset `data`, and `ml` has `own`.
@Suite(.serialized) struct UniqueNameTests {
    private func run(
        settings: String = "",
        _ body: (InProcessAPI, _ ownRoot: String) async throws -> Void
    ) async throws {
        try await InProcessAPI.run(settings: settings + InProcessAPI.importsShare) { api in
            try await api.addToken("lab")
            try await api.addToken("ml")
            try await api.addVersions("of lab", to: "data", as: "lab")
            try await body(api, api.addVersions("of ml", to: "own", as: "ml")[0])
        }
    }

    private func owners(of name: String, _ api: InProcessAPI) async throws -> [String] {
        try await api.daemon.peer.driver.read { state in
            state.datasets(named: name).filter { !$0.isRemoved }
                .map { state.ownerName($0.owner) ?? "" }.sorted()
        }
    }

    private func expectRefusal(_ reply: InProcessAPI.Reply, _ request: String) {
        #expect(
            reply.status == 409 && reply.text.contains("cluster.unique-names"),
            "\(request): \(reply.status) \(reply.text)")
    }

    @Test func noRouteTakesTheNameOfAnotherOwner() async throws {
        try await run { api, root in
            let form = InProcessAPI.form(["f": "x"])
            for target in ["/add?name=data", "/add/data/", "/add?name=data&target=/&draft=d"] {
                let headers: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]
                expectRefusal(
                    try await api.send(.post, target, as: "ml", headers: headers, bytes: form),
                    target)
            }
            for (method, target, body): (HTTPRequest.Method, String, String) in [
                (.put, "/add/data/f", "x"), (.post, "/uploads?name=data", ""),
                (.post, "/edits/copy?name=data&from=own/f&to=f", ""),
                (.post, "/imports?name=data&target=/", InProcessAPI.share),
                (.post, "/pins/\(root)?fetch=true&name=data", ""),
                (.post, "/pins/\(root)?update=true&name=data", ""),
                (.post, "/api/v0/pin/add?arg=\(root)&name=data", ""),
                (.post, "/pinning/pins", "{\"cid\":\"\(root)\",\"name\":\"data\"}"),
                (.post, "/catalog/own/rename?to=data", ""),
            ] {
                expectRefusal(try await api.send(method, target, as: "ml", body: body), target)
            }
            let compatible = try await api.compatible.send(
                .post, "/pins/\(root)?name=data", as: "ml")
            expectRefusal(compatible, "the listener for ipfs-cluster")
            // This token does not see the bucket.
            try await api.addToken("blind", scopes: [.ingest])
            let bucket = try await api.trySigned("PUT /data", as: "blind")
            #expect(bucket.status == 409 && bucket.values(of: "Code") == ["BucketAlreadyExists"])

            #expect(try await owners(of: "data", api) == ["lab"])
            for reader in ["ml", "read", "admin"] {
                #expect(try await api.send(.get, "/ipfs/data/f", as: reader).text == "of lab")
            }
            try await api.addVersions("newer", to: "data", as: "lab")
            #expect(try await api.health(as: "admin").notes.allSatisfy { !$0.contains("owners") })
        }
    }

    @Test func onlyAnAdminLearnsTheOwnerFromTheRefusal() async throws {
        try await run { api, _ in
            let admin = try await api.send(.put, "/add/data/f", body: "x")
            expectRefusal(admin, "admin")
            #expect(admin.text.contains("dataset transfer") && admin.text.contains("'lab'"))
            let other = try await api.send(.put, "/add/data/f", as: "ingest", body: "x")
            expectRefusal(other, "ingest")
            #expect(!other.text.contains("lab") && !other.text.contains("ingest-cli"))
        }
    }

    @Test func ofTwoOpenUploadsOnlyTheFirstGetsTheName() async throws {
        try await run { api, _ in
            let first = try await Team(api, query: "name=first&scopes=ingest")
            let second = try await Team(api, query: "name=second&scopes=ingest")
            let paths = [try await first.open("name=new"), try await second.open("name=new")]
            #expect(try await first.append([1], to: paths[0], isLast: true).status == 200)
            expectRefusal(try await second.append([2], to: paths[1], isLast: true), "the commit")
            #expect(try await owners(of: "new", api) == ["first"])
        }
    }

    @Test func aRemovedDatasetReleasesItsNameAndIsRestoredOnceThatIsFree() async throws {
        try await run { api, _ in
            let root = try await api.newestVersion(of: "data").pin.root
            try await api.perform(.delete, "/catalog/data?keep-for=1h", as: "lab")
            try await api.addVersions("of ml", to: "data", as: "ml")
            #expect(try await api.send(.get, "/ipfs/data/f", as: "read").text == "of ml")
            #expect(try await api.signed("GET /data/f", as: "read").text == "of ml")
            for target in [
                "/catalog/data/restore", "/catalog/data/versions/1/restore", "/pins/\(root)",
            ] {
                expectRefusal(try await api.send(.post, target, as: "lab"), target)
            }
            expectRefusal(try await api.send(.put, "/add/data/f", as: "lab", body: "x"), "a write")
            try await api.perform(.post, "/catalog/data/rename?to=former", as: "lab")
            try await api.perform(.post, "/catalog/former/restore", as: "lab")
            #expect(try await api.send(.get, "/ipfs/former/f").text == "of lab")
            #expect(try await owners(of: "data", api) == ["ml"])
        }
    }

    @Test func anAmbiguousNameKeepsWorkingAndIsReported() async throws {
        try await run { api, _ in
            // As before the setting, or through a server without it.
            let driver = api.daemon.peer.driver
            let ml = try await driver.read { $0.owner(named: "ml")?.id }
            try await driver.perform(.catalog(.createDataset(name: "data", owner: ml)))
            for owner in ["lab", "ml"] { try await api.addVersions(owner, to: "data", as: owner) }
            let report = try await api.health(as: "admin")
            #expect(report.health == "healthy")
            #expect(
                report.notes.contains { $0.contains("several owners have a dataset named 'data'") })

            try await api.addToken("third")
            let transfer = "/catalog/data/transfer?owner=ml&to=third"
            expectRefusal(try await api.send(.post, transfer), transfer)
            try await api.perform(.post, "/catalog/data/rename?owner=ml&to=other")
            try await api.perform(.post, "/catalog/other/transfer?to=third")
            #expect(try await api.health(as: "admin").notes.allSatisfy { !$0.contains("owners") })
        }
    }

    @Test func otherwiseEachOwnerHasItsOwnNames() async throws {
        try await run(settings: InProcessAPI.namesByOwner) { api, _ in
            let reply = try await api.send(.put, "/add/data/f", as: "ml", body: "of ml")
            #expect(reply.status == 200)
            try await api.addVersions("of lab", to: "second", as: "lab")
            try await api.perform(.post, "/catalog/own/rename?to=second", as: "ml")
            for name in ["data", "second"] {
                for owner in ["lab", "ml"] {
                    let read = try await api.send(.get, "/ipfs/\(name)/f", as: owner)
                    #expect(read.text == "of \(owner)")
                }
                #expect(try await api.send(.get, "/ipfs/\(name)/f", as: "read").status == 409)
            }
            let notes = try await api.health(as: "admin").notes
            #expect(!notes.contains { $0.contains("several owners") })
        }
    }
}
