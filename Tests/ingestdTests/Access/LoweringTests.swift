import HTTPTypes
import IngestAPI
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// The owner `lab` has the tokens `writer`, without the scope manage, and `manager`.
@Suite(.serialized) struct LoweringTests {
    private static let form: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]

    /// The dataset `data` has one version with two replicas.
    private func run(_ body: (InProcessAPI, _ root: String) async throws -> Void) async throws {
        try await InProcessAPI.run(settings: InProcessAPI.importsShare, diskCount: 3) { api in
            try await api.addToken("writer", owner: "lab", scopes: [.read, .ingest, .import])
            try await api.addToken("manager", owner: "lab")
            try await body(api, api.add(["f": "x"], "name=data&replication=2", as: "writer"))
        }
    }

    private func claims(_ api: InProcessAPI) async throws -> [String] {
        try await api.daemon.peer.driver.read { state in
            state.datasets(named: "data").flatMap { dataset in
                let versions = state.versions(of: dataset.id).map(\.options.policy.redundancy)
                return ([state.redundancy(of: dataset)].compactMap(\.self) + versions)
                    .map(\.description)
            }
        }
    }

    private func expectRefusal(_ reply: InProcessAPI.Reply, _ request: String) {
        #expect(
            reply.status == 403 && reply.text.contains("would lower the redundancy"),
            "\(request): \(reply.status) \(reply.text)")
    }

    @Test func noRouteLowersARedundancyWithoutTheManageScope() async throws {
        try await run { api, root in
            let plain = try await api.add(["g": "y"], "replication=1", as: "writer")
            for target in [
                "/catalog/data?", "/pins/\(root)?update=true&", "/pins/data@1?update=true&",
                "/pins/\(plain)?update=true&name=data&", "/pins/\(root)?fetch=true&name=data&",
                "/catalog/data/versions?root=\(root)&", "/uploads?name=data&",
                "/imports?name=data&target=/&",
            ] {
                let reply = try await api.send(
                    .post, target + "replication=1", as: "writer",
                    body: target.hasPrefix("/imports") ? InProcessAPI.share : "")
                expectRefusal(reply, target)
            }
            for target in ["/add?name=data&", "/add/data/?", "/add?name=data&target=/&draft=d&"] {
                let reply = try await api.send(
                    .post, target + "replication=1", as: "writer", headers: Self.form,
                    bytes: InProcessAPI.form(["f": "x"]))
                expectRefusal(reply, target)
            }
            let repin = "/pins/\(root)?name=data&replication=1"
            expectRefusal(try await api.compatible.send(.post, repin, as: "writer"), repin)
            let minimum = "/catalog/data?replication-min=1"
            expectRefusal(try await api.send(.post, minimum, as: "writer"), minimum)
            #expect(try await claims(api) == ["2 replicas", "2 replicas"])
        }
    }

    @Test func addingAPlainPinAgainDoesNotLowerIt() async throws {
        try await run { api, _ in
            func add(replicas: Int, as label: String) async throws -> InProcessAPI.Reply {
                try await api.send(
                    .post, "/add?replication=\(replicas)&stream-channels=false", as: label,
                    headers: Self.form, bytes: InProcessAPI.form(["g": "y"]))
            }
            #expect(try await add(replicas: 2, as: "writer").status == 200)
            expectRefusal(try await add(replicas: 1, as: "writer"), "the second add")
            #expect(try await add(replicas: 1, as: "manager").status == 200)
        }
    }

    @Test func anUploadThatWasOpenedBeforeARaiseDoesNotUndoIt() async throws {
        try await run { api, _ in
            let writer = try await Team(api, query: "scopes=ingest&name=lab")
            let upload = try await writer.open("name=data&replication=2&replace=true")
            try await api.perform(.post, "/catalog/data?replication=3", as: "manager")
            expectRefusal(try await writer.append([1], to: upload, isLast: true), upload)
            #expect(try await claims(api) == ["3 replicas", "3 replicas"])
        }
    }

    @Test func aWriterKeepsAndRaisesARedundancyAndAManagerLowersIt() async throws {
        try await run { api, _ in
            _ = try await api.add(["f": "y"], "name=data&replication=2", as: "writer")
            try await api.perform(.post, "/catalog/data?replication=3", as: "writer")
            #expect(try await Set(claims(api)) == ["3 replicas"])
            try await api.perform(.post, "/catalog/data?replication=1", as: "manager")
            #expect(try await Set(claims(api)) == ["1 replica"])
        }
    }
}
