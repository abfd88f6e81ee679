import HTTPTypes
import IngestAPI
import Pinset
import Testing

@testable import IngestServer

@Suite(.serialized) struct RouteTests {
    private static func content(_ letter: String) -> String {
        String(repeating: letter, count: 3000)
    }

    @Test func everyRouteEnforcesItsScopes() async throws {
        try await InProcessAPI.run { api in
            for route in api.responder.table.routes where !route.scopes.isEmpty {
                // Aliases share the label of another route.
                if route.method == .post, route.label == "/pins" { continue }
                let anonymous = try await api.send(route.method, route.label, as: nil)
                #expect(anonymous.status == 401, "\(route.method) \(route.label)")
                for scope in AccessScope.allCases
                where scope != .admin && !route.scopes.contains(scope) {
                    let reply = try await api.send(route.method, route.label, as: scope.rawValue)
                    #expect(reply.status == 403, "\(route.method) \(route.label) as \(scope)")
                }
            }
        }
    }

    @Test func versionsAreListedNewestFirstWithTheirSizes() async throws {
        try await InProcessAPI.run { api in
            let query = "name=v&shard-size=4096&raw-leaves=true"
            let old = try await api.add(["a": Self.content("a"), "b": Self.content("b")], query)
            let new = try await api.add(["a": Self.content("a"), "b": Self.content("c")], query)
            let versions = try await api.send(.get, "/datasets?name=v").lines(DatasetDocument.self)
            #expect(versions.map(\.root) == [new, old])
            for version in versions {
                #expect(version.logicalBytes == 6000)
                #expect(version.files == 2)
                #expect(version.storedBytes - version.uniqueBytes == 3000)
            }
            let page = try await api.send(.get, "/datasets?name=v&limit=1")
            let cursor = try #require(page.headers[.nextPage])
            let rest = try await api.send(.get, "/datasets?name=v&after=\(cursor)").lines(
                DatasetDocument.self)
            #expect(rest.map(\.root) == [old])
            _ = try await api.send(.delete, "/pins/\(old)?keep-for=none").json(PinDocument.self)
            let remaining = try await api.send(.get, "/datasets/v").json(DatasetDocument.self)
            #expect(remaining.uniqueBytes == remaining.storedBytes)
        }
    }

    @Test func anIngestTokenSeesOnlyItsOwnDatasets() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            let other = try await api.add(["a": "other"], "name=v")
            let own = try await api.add(["a": "own"], "name=v", as: "ingest")
            let listed = try await api.send(.get, "/datasets", as: "ingest").lines(
                DatasetDocument.self)
            #expect(listed.map(\.root) == [own])
            #expect(try await api.send(.get, "/datasets/\(other)", as: "ingest").status == 404)
            #expect(try await api.send(.get, "/datasets?owner=none", as: "ingest").status == 403)
        }
    }

    @Test func theOverviewSearchesAndPreviewsFailures() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(
                ["a": Self.content("a"), "b": Self.content("b")], "name=Photos&shard-size=4096")
            _ = try await api.add(["a": "text"], "name=notes")
            let range = try await api.send(.get, "/shards/Photos?from=1&limit=1").json(
                IngestAPI.ShardTable.self)
            let shard = try #require(range.shards.first)
            #expect(range.shards.map(\.number) == [1])
            for search in ["phot", shard.cid, root] {
                let target = "/overview?search=\(search)&without=\(shard.peers[0].id)"
                let overview = try await api.send(.get, target).json(OverviewDocument.self)
                #expect(overview.datasets.map(\.root) == [root])
                #expect(overview.datasets.first?.health == "unavailable")
                #expect(overview.totals.roots["healthy"] == 2)
                #expect(overview.preview?.roots["unavailable"] == 2)
            }
            let beyond = try await api.send(.get, "/shards/Photos?from=\(Int.max)").json(
                IngestAPI.ShardTable.self)
            #expect(beyond.shards.isEmpty)
            #expect(try await api.send(.get, "/overview?without=stranger").status == 404)
            for target in [
                "/overview?at=x", "/overview?typo=1", "/shards/Photos?from=-1", "/datasets?limit=0",
            ] {
                #expect(try await api.send(.get, target).status == 400, "\(target)")
            }
        }
    }

    @Test func entriesHaveTypesAndSegmentsThatLeadToThem() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["a%2B%20%FF": "12345", "sub/b": "1"], "name=tree")
            let page = try await api.send(.get, "/entries/tree").json(DirectoryPage.self)
            try #require(page.entries.map(\.type) == [.file, .directory])
            let file = try await api.send(.get, "/entries/tree/\(page.entries[0].segment)").json(
                DirectoryPage.self)
            #expect(file.node.size == 5)
            let first = try await api.send(.get, "/entries/tree?limit=1").json(DirectoryPage.self)
            let rest = try await api.send(.get, "/entries/tree?offset=1&limit=1").json(
                DirectoryPage.self)
            #expect(first.entries + rest.entries == page.entries)
            #expect(first.isTruncated && !rest.isTruncated)
            #expect(try await api.send(.get, "/entries/tree/missing").status == 404)
        }
    }
}
