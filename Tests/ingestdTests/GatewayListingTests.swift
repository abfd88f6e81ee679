import HTTPTypes
import Testing

@testable import IngestServer
@testable import ingestd

/// Directory listings and conditional reads of `/ipfs`.
@Suite(.serialized) struct GatewayListingTests {
    private struct Line: Decodable {
        enum CodingKeys: String, CodingKey {
            case name, size, type, parent, listed
            case fileSize = "file_size"
        }

        let name: String
        let size: Int
        let type: String
        let fileSize: Int?
        let parent: String?
        let listed: Bool?
    }

    private let html: HTTPFields = [.accept: "text/html,*/*;q=0.8"]

    @Test func aJSONListingHasTypesAndFileSizes() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": "hello", "sub/b": "x"], "profile=unixfs-v0-2015")
            let lines = try await api.send(.get, "/ipfs/\(root)").lines(Line.self)
            #expect(lines.map(\.name) == ["a", "sub"])
            #expect(lines.map(\.type) == ["file", "directory"])
            #expect(lines.map(\.fileSize) == [5, nil])
            #expect(lines[0].size == 13)
        }
    }

    @Test func aDeepListingSaysWhichDirectoriesItIncludes() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": "hello", "x/b": "bb", "x/y/c": "c"], "")
            let lines = try await api.send(.get, "/ipfs/\(root)?list-depth=2").lines(Line.self)
            #expect(lines.map(\.name) == ["a", "x", "b", "y"])
            #expect(lines.map(\.parent) == [nil, nil, "x", "x"])
            #expect(lines.map(\.listed) == [nil, true, nil, nil])
            #expect(lines.map(\.fileSize) == [5, nil, 2, nil])
            let all = try await api.send(.get, "/ipfs/\(root)?list-depth=9").lines(Line.self)
            #expect(all.last?.parent == "x/y" && all.last?.name == "c")
            #expect(try await api.send(.get, "/ipfs/\(root)?list-depth=0").status == 400)
        }
    }

    @Test func anHTMLListingLinksItsEntriesAndEscapesTheirNames() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["%3Cb%3E%22%20%23": "hello", "data:x/b": "x"], "name=set")
            let reply = try await api.send(.get, "/ipfs/set/", headers: html)
            let page = String(decoding: reply.body, as: UTF8.self)
            #expect(reply.headers[.contentType] == "text/html; charset=utf-8")
            #expect(page.contains(#"<a href="%3Cb%3E%22%20%23">&#60;b&#62;&#34; #</a>"#))
            #expect(page.contains(#"<a href="data%3Ax/">data&#58;x/</a>"#))
            #expect(try await api.send(.get, "/ipfs/set/%3Cb%3E%22%20%23").body.count == 5)
        }
    }

    @Test func onlyAnHTMLListingIsRedirectedToATrailingSlash() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["sub/b": "x"], "")
            let reply = try await api.send(.get, "/ipfs/\(root)/sub?a=1", headers: html)
            #expect(reply.status == 301 && reply.headers[.location] == "/ipfs/\(root)/sub/?a=1")
            let viaProxy: HTTPFields = [.accept: "text/html", .init("Via")!: "1.1 proxy"]
            let proxied = try await api.send(.get, "/ipfs/\(root)/sub", headers: viaProxy)
            #expect(proxied.headers[.location] == "./sub/")
            #expect(try await api.send(.get, "/ipfs/\(root)/sub/b", headers: html).status == 200)
            #expect(try await api.send(.get, "/ipfs/\(root)/sub").status == 200)
        }
    }

    @Test func theTwoListingsHaveDifferentTags() async throws {
        try await InProcessAPI.run { api in
            let target = "/ipfs/\(try await api.add(["a": "x"], ""))/"
            var headers = html
            headers[.ifNoneMatch] = try await api.send(.get, target).headers[.eTag]
            let page = try await api.send(.get, target, headers: headers)
            #expect(page.status == 200)
            headers[.ifNoneMatch] = page.headers[.eTag]
            #expect(try await api.send(.get, target, headers: headers).status == 304)
        }
    }

    @Test(
        arguments: [
            (nil, ListingFormat.html), ("*/*", .html), ("application/json, */*", .json),
            ("text/html;q=0.1, application/x-ndjson", .json),
        ] as [(String?, ListingFormat)])
    func theDefaultAppliesUnlessTheClientNamesAFormat(accept: String?, expected: ListingFormat)
        throws
    {
        #expect(try ContentQuery([], accept: accept, listing: .html).listing == expected)
    }

    @Test func aReadByNameCanDetectAndAvoidANewVersion() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["a": "old"], "name=set")
            let first = try await api.send(.get, "/ipfs/set/a")
            let version = try #require(first.headers[.datasetVersion])
            var headers: HTTPFields = [.range: "bytes=1-"]
            headers[.ifMatch] = first.headers[.eTag]
            #expect(try await api.send(.get, "/ipfs/set/a", headers: headers).status == 206)

            _ = try await api.add(["a": "new"], "name=set")
            #expect(try await api.send(.get, "/ipfs/set/a", headers: headers).status == 412)
            let rest = try await api.send(.get, "/ipfs/set@\(version)/a", headers: headers)
            #expect(rest.body == Array("ld".utf8))
            #expect(try await api.send(.get, "/ipfs/set/a").headers[.datasetVersion] == "2")
        }
    }
}
