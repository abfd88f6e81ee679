import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import Testing

@testable import IPFSServer
@testable import IngestServer
@testable import ingestd

/// The token `ml` writes `ml-*` and reads `lab-*`.
@Suite(.serialized) struct ReadOnlyPatternTests {
    /// With the owner `lab`, nothing but the pattern protects the dataset.
    private func run(owner: String, _ body: (InProcessAPI, _ root: String) async throws -> Void)
        async throws
    {
        try await InProcessAPI.run(settings: InProcessAPI.importsShare) { api in
            try await api.addToken("lab")
            try await api.addToken("ml", owner: owner, writes: ["ml-*"], reads: ["lab-*"])
            let roots = try await api.addVersions("1", "2", "3", to: "lab-data", as: "lab")
            try await api.perform(.put, "/catalog/lab-data/tags/kept?version=2", as: "lab")
            try await api.perform(.delete, "/catalog/lab-data/versions/1?keep-for=1h", as: "lab")
            try await api.signed("PUT /lab-data/object", "4", as: "lab")
            try await api.addVersions("5", to: "private", as: "lab")
            try await body(api, roots[2])
        }
    }

    @Test(arguments: ["ml", "lab"])
    func theTokenReadsCopiesAndWritesItsOwn(owner: String) async throws {
        try await run(owner: owner) { api, root in
            for path in ["/ipfs/lab-data/f", "/ipfs/\(root)/f"] {
                #expect(try await api.send(.get, path, as: "ml").text == "3")
            }
            #expect(try await api.signed("GET /lab-data/object", as: "ml").text == "4")
            try await api.perform(.post, "/edits/copy?name=ml-copy&from=lab-data/f&to=f", as: "ml")
            try await api.signed(
                "PUT /ml-copy/g", headers: ["x-amz-copy-source": "/lab-data/object"], as: "ml")
            #expect(try await api.send(.get, "/ipfs/ml-copy/f", as: "ml").text == "3")
            #expect(try await api.signed("GET /ml-copy/g", as: "ml").text == "4")
            let listed = try await api.send(.get, "/catalog", as: "ml").lines(CatalogEntry.self)
            #expect(listed.map(\.name) == ["lab-data", "ml-copy"])
            let permitted = try await api.send(.get, "/catalog/lab-data/permissions", as: "ml")
            #expect(try permitted.json([String: Bool].self).values.allSatisfy { !$0 })
            let mistaken = try await api.send(.put, "/add/lab-data/f", as: "ml", body: "6")
            #expect(mistaken.status == 403 && mistaken.text.contains("can only read"))
            let imported = try await api.send(
                .post, "/imports?name=lab-data&target=/", as: "ml", body: InProcessAPI.share)
            #expect(imported.status == 403)
            let renamed = try await api.send(.post, "/catalog/ml-copy/rename?to=lab-new", as: "ml")
            #expect(renamed.status == 403)
        }
    }

    @Test(arguments: ["ml", "lab"])
    func noRouteWritesThroughAReadOnlyPattern(owner: String) async throws {
        try await run(owner: owner) { api, root in
            var archive = TestArchive()
            let wanted = "\(try archive.raw("wanted"))"
            let started = [
                try await api.send(
                    .post, "/uploads?name=lab-data", as: "lab", headers: [.contentLength: "0"]),
                try await api.send(.post, "/pins/\(wanted)?fetch=true&name=lab-data", as: "lab"),
                try await api.send(
                    .post, "/imports?name=lab-data&target=/", as: "lab", body: InProcessAPI.share),
            ]
            let jobs = try started.map {
                String(
                    try #require($0.headers[.location]?.split(separator: "/").last, "\($0.text)"))
            }
            let pinning = try await api.send(.get, "/pinning/pins?cid=\(root)", as: "lab").text
            let request = try #require(pinning.firstMatch(of: /"requestid":"([^"]*)"/)).1
            let before = try await Self.snapshot(of: api)
            let arguments = ["lab-data", root, wanted, String(request)] + jobs
            for listener in [api, api.compatible] {
                for route in listener.responder.table.routes
                where ![.get, .head, .options].contains(route.method) {
                    for target in Self.targets(of: route, arguments: arguments, root: root) {
                        _ = try await listener.send(
                            route.method, target, as: "ml",
                            body: "{\"cid\":\"\(root)\",\"name\":\"lab-data\"}")
                    }
                    try #require(
                        try await Self.snapshot(of: api) == before, "\(route.method) \(route.label)"
                    )
                }
            }
        }
    }

    @Test(arguments: ["ml", "lab"])
    func noS3RequestWritesThroughAReadOnlyPattern(owner: String) async throws {
        try await run(owner: owner) { api, _ in
            let begun = try await api.signed("POST /lab-data/parts?uploads", as: "lab")
            let upload = try #require(begun.values(of: "UploadId").first)
            let before = try await Self.snapshot(of: api)
            let tags = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
            let parts =
                "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>e</ETag></Part>"
                + "</CompleteMultipartUpload>"
            for (line, body) in [
                ("PUT /lab-data", ""), ("PUT /lab-new", ""), ("DELETE /lab-data", ""),
                ("PUT /lab-data?tagging", tags), ("DELETE /lab-data?tagging", ""),
                ("PUT /lab-data/object", "x"), ("DELETE /lab-data/object", ""),
                ("PUT /lab-data/object?tagging", tags), ("DELETE /lab-data/object?tagging", ""),
                ("POST /lab-data?delete", "<Delete><Object><Key>object</Key></Object></Delete>"),
                ("POST /lab-data/new?uploads", ""), ("PUT /lab-data_draft_job/new", "x"),
                ("PUT /lab-data/parts?partNumber=1&uploadId=\(upload)", "x"),
                ("POST /lab-data/parts?uploadId=\(upload)", parts),
                ("DELETE /lab-data/parts?uploadId=\(upload)", ""),
            ] {
                let reply = try await api.trySigned(line, body, as: "ml")
                #expect(reply.status == 403, "\(line): \(reply.text)")
            }
            #expect(try await Self.snapshot(of: api) == before)
        }
    }

    @Test func aTokenWithOnlyReadOnlyPatternsIsRestrictedAndWritesNothing() async throws {
        try await run(owner: "ml") { api, _ in
            let query = "name=lab&scopes=read,ingest,manage&read-dataset=lab-*"
            let made = try await api.send(.post, "/tokens?" + query).json(TokenDocument.self)
            let rotated = try await api.send(.post, "/tokens/\(made.id)/rotate")
            for document in [made, try rotated.json(TokenDocument.self)] {
                // Released clients take a missing list for no restriction.
                #expect(document.datasets == [] && document.readDatasets == ["lab-*"])
                let team = try Team(api, token: document)
                #expect(try await team.send(.get, "/ipfs/lab-data/f").text == "3")
                #expect(try await team.send(.get, "/catalog/private").status == 404)
                #expect(try await team.send(.get, "/shards").status == 403)
                let audit = try await team.send(.get, "/audit").text
                #expect(audit.contains("lab-data") && !audit.contains("private"))
                for name in ["", "lab-data", "lab-new", "other"] {
                    #expect(try await team.upload([1], "name=" + name).status == 403, "\(name)")
                }
            }
        }
    }

    @Test func aWritablePatternWinsAndAReadOnlyOneNeedsTheReadScope() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=read,ingest&dataset=a*&read-dataset=*")
            #expect(try await team.upload([1], "name=a").status == 200)
            #expect(try await team.upload([1], "name=b").status == 403)
            for query in [
                "ingest&read-dataset=a", "read,admin&read-dataset=a", "read&read-dataset=",
            ] {
                #expect(try await api.send(.post, "/tokens?scopes=" + query).status == 400)
            }
        }
    }

    @Test func theTokenFileTakesThem() throws {
        func parse(_ options: String) throws -> TokenRecord {
            try AccessTokens.parse(Array("the-token-of-the-team \(options)".utf8), path: "tokens")
                .tokens[0]
        }
        let token = try parse("read,ingest read-dataset=lab-* quota=1 GiB dataset=ml-*")
        #expect(token.admits(name: "ml-a") && token.onlyReads(name: "lab-a"))
        #expect(try !parse("read,ingest read-dataset=lab-*").admits(name: "other"))
        for options in [
            "read-dataset=a", "ingest read-dataset=a", "read,admin read-dataset=a",
            "read read-dataset=",
        ] {
            #expect(throws: ConfigurationError.self, "\(options)") { try parse(options) }
        }
    }

    /// What a write could change.
    private static func snapshot(of api: InProcessAPI) async throws -> [String] {
        let fetches = try await api.fetcher.jobs().map { "\($0.id) \($0.state)" }
        let stored = try await api.daemon.peer.driver.read { state in
            let datasets = state.datasets(limit: .max)
            let versions = datasets.flatMap {
                state.versions(of: $0.id) + state.versions(of: $0.id, removed: true)
            }
            let uploads = state.clientUploads { !$0.name.isEmpty }.map(\.id).sorted()
            return datasets.map { "\($0)" } + versions.map { "\($0)" } + uploads.map { "\($0)" }
                + state.allDrafts.map { "\($0)" }
                + state.importJobs.map { "\($0.id) \($0.isRunning)" }
        }
        return fetches + stored
    }

    private static func targets(of route: Route, arguments: [String], root: String) -> [String] {
        let text = route.pattern.text
        var queries = [
            "", "name=lab-data", "name=lab-new", "keep-for=1h", "keep-last=1", "to=ml-taken",
            "for=1h", "meta-k=v", "update=true&meta-k=v", "version=3",
            "arg=\(root)", "arg=\(root)&name=lab-data", "name=lab-data&meta-k=v", "owner=lab",
        ]
        // Other routes would take this for a permitted write to `ml-taken`.
        if text.hasPrefix("/pins/") { queries.append("update=true&name=ml-taken") }
        if text.hasPrefix("/edits") || text.hasPrefix("/drafts") {
            queries += ["path=f", "from=f&to=g", "from=lab-data/f&to=g", "draft=s3"].flatMap {
                ["name=lab-data&\($0)", "name=lab-data&owner=lab&\($0)"]
            }
        }
        return (text.contains("{") ? arguments : [""]).flatMap { argument in
            var values = [argument, text.contains("tags") ? "kept" : "1"][...]
            let path = text.split(separator: "/").compactMap {
                $0.hasSuffix("*}") ? "f" : $0.hasPrefix("{") ? values.popFirst() : "\($0)"
            }
            return queries.map { "/\(path.joined(separator: "/"))?\($0)" }
        }
    }
}
