import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// Sends a restricted token to every route, with and without other datasets in the daemon.
@Suite(.serialized) struct RestrictedTokenTests {
    /// Begins every text that belongs to another dataset.
    private static let marker = "marker"
    private static let ownFiles: KeyValuePairs = ["own.txt": "own content"]

    private struct Exchange {
        let request: String
        let reply: InProcessAPI.Reply
    }

    @Test(arguments: [
        (false, "dataset=own*"), (true, "dataset=own*"), (false, "read-dataset=own*"),
    ])
    func noRouteRevealsAnotherDataset(usesCompatibilityListener: Bool, restriction: String)
        async throws
    {
        var identifiers: [String] = []
        var sweeps: [[Exchange]] = []
        for hasOthers in [true, false] {
            try await InProcessAPI.run { api in
                let listener = usesCompatibilityListener ? api.compatible : api
                let team = try await Team(
                    listener, query: "name=lab&scopes=read,ingest,manage,metrics&" + restriction)
                let writer = try await Team(api, query: "name=lab&scopes=ingest")
                let root = try await writer.add(Self.ownFiles, "name=own")
                if hasOthers { identifiers = try await Self.addOtherDatasets(to: api) }
                sweeps.append(try await Self.sweep(as: team, root: root, probing: identifiers))
            }
        }
        for (found, control) in zip(sweeps[0], sweeps[1]) {
            Self.expectNoLeak(of: identifiers, in: found)
            #expect(
                Self.outcome(of: found.reply) == Self.outcome(of: control.reply), "\(found.request)"
            )
        }
    }

    @Test func noS3RequestRevealsAnotherDataset() async throws {
        try await InProcessAPI.run { api in
            try await api.addToken("team", owner: "lab", writes: ["own*"], reads: ["shared"])
            _ = try await api.add(Self.ownFiles, "name=own", as: "team")
            let identifiers = try await Self.addOtherDatasets(to: api)
            try await api.signed("POST /marker-admin/marker-parts?uploads")
            var requests = [("GET /", [String: String]())]
            for bucket in ["own", "marker-name", "marker-name--1", "marker-admin", identifiers[3]] {
                let targets = [
                    "", "?list-type=2", "?uploads", "?versions", "?tagging", "?acl", "?location",
                    "/own.txt", "/own.txt?tagging", "/own.txt?attributes", "/marker-file",
                ]
                for method in ["GET", "HEAD", "POST", "PUT", "DELETE"]
                where bucket != "own" || ["GET", "HEAD"].contains(method) {
                    requests += targets.map { ("\(method) /\(bucket)\($0)", [:]) }
                }
                requests.append(("PUT /own/copy", ["x-amz-copy-source": "/\(bucket)/marker-file"]))
            }
            for (line, headers) in requests {
                let reply = try await api.trySigned(line, headers: headers, as: "team")
                Self.expectNoLeak(
                    of: identifiers + ["marker-admin"],
                    in: Exchange(request: "\(line) \(headers)", reply: reply))
                #expect(!line.contains(" /marker") || reply.status >= 400, "\(line)")
            }
        }
    }

    @Test func aFullClusterRevealsNoOtherDataset() async throws {
        try await InProcessAPI.run {
            $0.timers.capacity = .seconds(3600)
        } _: { api in
            let team = try await Team(api, query: "name=lab&scopes=read,ingest&dataset=own*")
            let identifiers = try await Self.addOtherDatasets(to: api)
            let peer = api.daemon.peer
            try await peer.driver.perform(.setCapacity(peer.id, byteCount: 1000))
            let plan = Array("{\"file_bytes\":[1000000]}".utf8)
            let replies = [
                try await team.send(.post, "/plans", bytes: plan),
                try await team.send(.put, "/add/own/f", bytes: Team.content(1_000_000)),
                try await team.upload(Team.content(1_000_000), "name=own"),
                try await team.send(.get, "/health/report"),
            ]
            #expect(replies.map(\.status) == [507, 507, 507, 200])
            for reply in replies {
                Self.expectNoLeak(of: identifiers, in: Exchange(request: "", reply: reply))
            }
        }
    }

    @Test func aRouteWithoutADeclarationRefusesARestrictedToken() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=read,metrics&dataset=*")
            for path in ["/metrics", "/disks", "/placement", "/shards"] {
                let reply = try await team.send(.get, path)
                #expect(reply.status == 403 && reply.text.contains("restricted"), "\(path)")
            }
        }
    }

    @Test func aTokenUsesItsOwnDatasets() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=read,ingest&dataset=own*&dataset=more")
            let root = try await team.add(Self.ownFiles, "name=own")
            for path in [
                "/ipfs/own/own.txt", "/ipfs/\(root)?format=car", "/entries/own@1", "/pins",
                "/pins/own", "/pins/own/placement", "/allocations/\(root)", "/datasets/own",
                "/shards/own", "/receipts/own", "/catalog/own/versions", "/resolve?ref=own",
                "/bases/own", "/uploads", "/peers", "/id", "/version", "/health/report",
            ] {
                #expect(try await team.send(.get, path).status == 200, "\(path)")
            }
            let read = try await team.send(.post, "/api/v0/cat?arg=\(root)/own.txt")
            #expect(read.text == "own content")
            #expect(try await team.upload([1], "name=more").status == 200)
            #expect(try await team.upload([1], "name=other").status == 403)
            #expect(try await team.upload([1]).status == 403)
        }
    }

    @Test func theOverviewCountsOnlyVisibleDatasets() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=read,ingest&dataset=own")
            _ = try await team.add(Self.ownFiles, "name=own")
            let peer = try await team.send(.get, "/shards/own").json(IngestAPI.ShardTable.self)
                .shards[0].peers[0].id
            let target = "/overview?without=\(peer)"
            let alone = try await api.send(.get, target).json(OverviewDocument.self)
            _ = try await api.add(["file": "other"], "name=other")
            let seen = try await team.send(.get, target).json(OverviewDocument.self)
            #expect(seen.totals == alone.totals)
            #expect(seen.preview == alone.preview)
            #expect(seen.distinctShards == 1)
            let all = try await api.send(.get, target).json(OverviewDocument.self)
            #expect(all.totals.roots["healthy"] == 2)
        }
    }

    // MARK: The other datasets

    /// - Returns: The names, CIDs and IDs that a restricted token must not learn.
    private static func addOtherDatasets(to api: InProcessAPI) async throws -> [String] {
        let options = "meta-marker-key=marker-value&message=marker-message"
        let sibling = try await Team(api, query: "name=lab&scopes=ingest")
        let root = try await sibling.add(
            ["marker-file": "marker-content"], "name=marker-name&\(options)")
        _ = try await api.send(.put, "/catalog/marker-name/tags/marker-tag?version=1")
            .json(CatalogVersion.self)
        // These share their root with the token's dataset.
        _ = try await sibling.add(ownFiles, "name=marker-twin&\(options)")
        _ = try await sibling.add(ownFiles, "meta-marker-key=marker-value")
        _ = try await api.add(ownFiles, "name=marker-admin&\(options)")
        let removed = try await sibling.add(["marker-old": "marker-old"], "name=marker-removed")
        _ = try await api.send(.delete, "/pins/\(removed)?keep-for=1h").json(PinDocument.self)
        _ = try await sibling.store([1], "name=marker-name&target=marker-path&draft=marker-draft")
        let upload = try await sibling.open("name=marker-upload&\(options)")
        var archive = TestArchive()
        let wanted = try archive.raw("marker-fetch")
        let fetch = try await sibling.send(.post, "/pins/\(wanted)?fetch=true&name=marker-fetch")
        let jobs = [upload, try #require(fetch.headers[.location])]
        let page = try await api.send(.get, "/entries/\(root)").json(DirectoryPage.self)
        let table = try await api.send(.get, "/shards/\(root)").json(IngestAPI.ShardTable.self)
        // The cluster's health report names a dataset that has lost data, and an ambiguous name.
        let lost = try await api.add(["marker-lost": "marker-lost"], "name=marker-lost")
        try await api.loseShards(listedAt: "/shards/marker-lost")
        try await api.daemon.peer.driver.perform(
            .catalog(.createDataset(name: "marker-lost", owner: nil)))
        #expect(try await api.send(.get, "/health/report").text.contains(lost))
        return ["marker-name", "marker-twin", "marker-removed", root, removed, "\(wanted)"]
            + [page.entries[0].cid, table.shards[0].cid, table.clusterDAG, lost]
            + jobs.compactMap { $0.split(separator: "/").last.map(String.init) } + ["marker-file"]
    }

    // MARK: The requests

    /// Reads come first, while the other datasets have the newest claims on the shared root.
    private static func sweep(as team: Team, root: String, probing identifiers: [String])
        async throws -> [Exchange]
    {
        let routes = team.api.responder.table.routes
        var exchanges: [Exchange] = []
        for method: HTTPRequest.Method in [.get, .head, .options, .post, .put, .patch, .delete] {
            for route in routes where route.method == method {
                for target in targets(of: route, root: root, probing: identifiers) {
                    let reply = try await team.send(method, target)
                    exchanges.append(Exchange(request: "\(method) \(target)", reply: reply))
                }
                // The requests may have removed the token's own version.
                if try await team.send(.get, "/pins/own").status != 200 {
                    _ = try await team.add(ownFiles, "name=own")
                }
            }
        }
        return exchanges
    }

    private static func targets(of route: Route, root: String, probing identifiers: [String])
        -> [String]
    {
        func path(_ argument: String) -> String {
            let words = route.pattern.text.split(separator: "/").filter { !$0.hasSuffix("*}") }
            let first = words.firstIndex { $0.hasPrefix("{") }
            let filled = words.indices.map { index in
                index == first ? argument : words[index].hasPrefix("{") ? "1" : String(words[index])
            }
            return "/" + filled.joined(separator: "/")
        }
        let own = route.pattern.text.contains("{name}") ? "own" : root
        guard !route.traits.isDisjoint(with: [.filtersByToken, .needsVisibleRoot]) else {
            return [path(own)]
        }
        let references = identifiers + ["marker-name@1"]
        let paths = route.pattern.text.contains("{") ? references.map(path) : []
        let (name, foreignRoot) = (identifiers[0], identifiers[3])
        let selectors = ["name", "arg", "ref", "base", "root", "cid", "cids", "search", "after"]
        var queries = [
            "owner=lab", "removed=true", "filter=all", "filter=unpinning", "type=all",
            "status=queued,pinning,pinned,failed", "arg=\(root)", "ref=\(root)",
            "arg=\(root)&names=true", "names=true", "update=true&meta-k=v",
        ]
        queries += selectors.flatMap { ["\($0)=\(name)", "\($0)=\(foreignRoot)"] }
        // Kubo's `pin add` can wait for a fetch worker, which this daemon does not run.
        if route.label != "/api/v0/pin/add" {
            queries += [name, foreignRoot].map { "name=own2&base=\($0)" }
        }
        if route.label.hasPrefix("/edits") || route.label.hasPrefix("/drafts") {
            let operands = ["path=marker-file", "from=own/own.txt&to=x", "target=marker-file"]
            queries += operands.map { "name=\(name)&\($0)" } + ["ref=\(name)/marker-file"]
            queries += references.map { "name=own2&to=x&from=\($0)" }
        }
        return paths + [path(own)] + queries.map { path(own) + "?" + $0 }
    }

    private static func expectNoLeak(of identifiers: [String], in exchange: Exchange) {
        let texts = exchange.reply.headers.map(\.value) + [exchange.reply.text]
        var response = texts.joined(separator: "\n")
        // An error may quote the request.
        for text in identifiers where exchange.request.contains(text) {
            response.replace(text, with: "")
        }
        let leaked = (identifiers + [marker]).filter { response.contains($0) }
        #expect(leaked == [], "\(exchange.request): \(response)")
    }

    /// The status, and the type of an error that has one.
    private static func outcome(of reply: InProcessAPI.Reply) -> String {
        let type = reply.text.firstMatch(of: /"type":"[^"]*"/)?.output ?? ""
        return "\(reply.status) \(reply.status >= 400 ? type : "")"
    }
}
