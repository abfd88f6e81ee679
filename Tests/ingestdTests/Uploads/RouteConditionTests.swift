import HTTPTypes
import IngestAPI
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// Takes the writing routes from the router, so that a new one is covered.
struct RouteConditionTests {
    /// A request that succeeds after `prepare`.
    private struct Sample {
        let method: HTTPRequest.Method
        let target: String
        var headers: HTTPFields = [:]
        var body: [UInt8] = []
        var isCompatible = false
    }

    private static let conditions: Route.Safeguards = [
        .ifMatch, .ifNoneMatch, .ifVersion, .draftID,
    ]

    @Test func everyRouteRefusesTheSafeguardsThatItDoesNotDeclare() async throws {
        try await InProcessAPI.run { api in
            for listener in [api, api.compatible] {
                for route in Self.writingRoutes(of: listener) {
                    let path = route.pattern.text.replacing(/\{[^}]*\}/, with: "x")
                    func isRefused(_ query: String, _ headers: HTTPFields) async throws -> Bool {
                        let reply = try await listener.send(
                            route.method, path + query, headers: headers)
                        return reply.status == 400 && reply.text.contains("is not supported in")
                    }
                    for name in Self.names(in: Safeguard.headers, undeclaredBy: route) {
                        let field = try #require(HTTPField.Name(name))
                        #expect(try await isRefused("", [field: "2"]), "\(name) on \(path)")
                    }
                    for name in Self.names(in: Safeguard.parameters, undeclaredBy: route) {
                        #expect(try await isRefused("?\(name)=2", [:]), "\(name) on \(path)")
                    }
                }
            }
        }
    }

    @Test func everyRouteHonoursTheConditionsThatItDeclares() async throws {
        var untested: Set<String> = []
        var samples: [Sample] = []
        try await InProcessAPI.run { api in
            let root = try await Self.prepare(api)
            samples = Self.samples(
                root: root, car: try await api.send(.get, "/ipfs/\(root)?format=car").body)
            // A route with the read scope changes nothing.
            let declaring = [api, api.compatible].flatMap(Self.writingRoutes).filter {
                !$0.safeguards.isDisjoint(with: Self.conditions) && !$0.scopes.contains(.read)
            }
            untested = Set(declaring.map { "\($0.method) \($0.label)" })
        }
        for sample in samples {
            try await InProcessAPI.run(settings: InProcessAPI.importsShare) { api in
                let route = try await Self.checkFalseConditions(of: sample, in: api)
                untested.remove("\(route.method) \(route.label)")
            }
        }
        #expect(untested.isEmpty, "these routes need a sample")
    }

    @Test(arguments: ["", "&draft=job"])
    func anEditComparesTheEntriesThatItTakesAndWrites(draft: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["d/f": "f", "g": "g", "h": "h"], "name=set")
            func status(_ edit: String, _ headers: HTTPFields) async throws -> Int {
                try await api.send(.post, "/edits/\(edit)&name=set\(draft)", headers: headers)
                    .status
            }
            func tag(_ path: String) async throws -> String {
                let target = try await api.send(.get, "/edits/target?name=set&target=\(path)")
                return "\"\(try #require(target.json(EditTargetDocument.self).entry?.cid))\""
            }
            let (directory, g, h) = (try await tag("d"), try await tag("g"), try await tag("h"))
            #expect(try await status("remove?path=g&path=h", [.ifMatch: g]) == 412)
            #expect(try await status("remove?path=g", [.ifMatch: "unquoted"]) == 400)
            #expect(try await status("copy?from=set/g&to=new", [.ifNoneMatch: "*"]) == 200)
            #expect(
                try await status("move?from=g&to=new", [.ifMatch: g, .ifNoneMatch: "*"]) == 412)
            #expect(
                try await status("move?from=g&to=d/g", [.ifMatch: g, .ifNoneMatch: "*"]) == 200)
            #expect(try await status("remove?path=d", [.ifMatch: directory]) == 412)
            #expect(try await status("move?from=h&to=d", [.ifNoneMatch: "*"]) == 412)
            #expect(try await status("remove?path=new&path=h", [.ifMatch: "\(g), \(h)"]) == 200)
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test(arguments: [9, 10])
    func aRemovalTakesTheVersionThatItsClientHasSeen(clusterVersion: Int) async throws {
        try await InProcessAPI.run(settings: "cluster:\n  max-version: \(clusterVersion)\n") {
            api in
            try await api.addVersions("1", "2", "3", to: "set")
            let newest = "/catalog/set/versions/latest?if-version=3"
            #expect(try await api.send(.delete, newest).status == 200)
            #expect(try await api.send(.delete, newest).isProblem(.versionConflict))
            #expect(try await api.send(.delete, "/catalog/set?if-version=").status == 400)
            #expect(try await api.versionNumbers(of: "set") == [2, 1])
            #expect(try await api.send(.delete, "/catalog/set?if-version=2").status == 200)
        }
    }

    private static func writingRoutes(of api: InProcessAPI) -> [Route] {
        api.responder.table.routes.filter { ![.get, .head, .options].contains($0.method) }
    }

    private static func names(in table: [Safeguard], undeclaredBy route: Route) -> [String] {
        table.filter { $0.requirement.map(route.safeguards.contains) != true }
            .flatMap(\.names).map { $0.replacing("*", with: "-Sha256") }
    }

    /// Creates three versions, of which the first is removed, and a draft. Returns the second root.
    private static func prepare(_ api: InProcessAPI) async throws -> String {
        var roots: [String] = []
        for text in ["1", "2", "3"] {
            roots.append(try await api.addTree(["f": text, "g": text], "name=set"))
        }
        try await api.perform(.delete, "/catalog/set/versions/1?keep-for=1h")
        try await api.put(["h": "4"], "name=set&target=/&draft=job")
        try await api.addVersions("5", to: "plain")
        return roots[1]
    }

    private static func samples(root: String, car: [UInt8]) -> [Sample] {
        let type: HTTPFields = [.contentType: "multipart/form-data; boundary=b"]
        let (form, text) = (InProcessAPI.form(["f": "text"]), Array("text".utf8))
        let parts = InProcessAPI.form(["f": "|"]).split(separator: UInt8(ascii: "|"))
        let forms = ["/add/set/?", "/add?name=set&target=/", "/api/v0/add?name=new"]
        let posts = [
            "/edits/remove?name=set&path=f", "/edits/move?name=set&from=f&to=g",
            "/edits/copy?name=set&from=set/f&to=g", "/drafts/commit?name=set&draft=job",
            "/catalog/set/versions?root=\(root)&rollback=2", "/pins/\(root)?fetch=true&name=set",
            "/uploads?name=set&target=f",
        ]
        let deletions = [
            "/drafts?name=set&draft=job", "/catalog/plain?", "/catalog/set/versions/2?",
            "/pins/set?", APIPath.removedPin(of: "set@1") + "?",
        ]
        return forms.map { Sample(method: .post, target: $0, headers: type, body: form) }
            + posts.map { Sample(method: .post, target: $0) }
            + deletions.map { Sample(method: .delete, target: $0) } + [
                Sample(method: .put, target: "/add/set/f?", body: text),
                Sample(
                    method: .post, target: "/api/v0/dag/import?name=set", headers: type,
                    body: Array(parts[0]) + car + parts[1]),
                Sample(
                    method: .post, target: "/imports?name=set&target=/",
                    body: Array(InProcessAPI.share.utf8)),
                Sample(method: .post, target: "/pins/\(root)?name=set", isCompatible: true),
                Sample(
                    method: .post, target: "/add?name=set&target=/", headers: type, body: form,
                    isCompatible: true),
            ]
    }

    private static func checkFalseConditions(of sample: Sample, in api: InProcessAPI) async throws
        -> Route
    {
        _ = try await prepare(api)
        let listener = sample.isCompatible ? api.compatible : api
        func send(_ query: String = "", _ fields: HTTPFields = [:]) async throws
            -> InProcessAPI.Reply
        {
            try await listener.send(
                sample.method, sample.target + query, headers: sample.headers + fields,
                bytes: sample.body)
        }
        let before = try await snapshot(of: api)
        let draft = sample.target.contains("draft=") ? "" : "&draft=job"
        let replies = [
            try await send("", [.ifMatch: "W/\"99999\""]), try await send("", [.ifMatch: "99999"]),
            try await send("", [.ifNoneMatch: "*"]), try await send("&if-version=99999"),
            try await send(draft + "&draft-id=99999"),
        ]
        for (number, reply) in replies.enumerated() {
            #expect((400..<500).contains(reply.status), "condition \(number) on \(sample.target)")
        }
        #expect(try await snapshot(of: api) == before, "\(sample.target)")
        let plain = try await send()
        #expect(plain.status < 300, "\(sample.target): \(plain.text)")
        return try listener.responder.table.match(sample.method, RequestTarget(sample.target).path)
            .route
    }

    private static func snapshot(of api: InProcessAPI) async throws -> [String] {
        try await api.daemon.peer.driver.read { state in
            let versions = state.datasets(limit: .max).flatMap {
                state.versions(of: $0.id) + state.versions(of: $0.id, removed: true)
            }
            return versions.map { "\($0)" } + state.allDrafts.map { "\($0)" }
                + state.importJobs.map { "\($0.id)" }
        }
    }
}
