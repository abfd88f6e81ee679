import HTTPTypes
import Hummingbird
import IngestAPI
import Pinset
import Testing

@testable import IngestServer

struct RouteTableTests {
    private let routes = [
        route(.post, "/pins/{cid}/{path*}"), route(.get, "/pins/{root}"),
        route(.post, "/pins/{cid}"),
        route(.post, "/pins/recover"), route(.post, "/pins/{root}/recover"),
        route(.post, "/pins/ipfs/{cid}"),
    ]

    private static func route(_ method: HTTPRequest.Method, _ pattern: String) -> Route {
        Route(method, pattern, scopes: [.admin], label: pattern) { _ in Response(status: .ok) }
    }

    private func match(_ method: HTTPRequest.Method, _ path: String) throws -> RouteTable.Match {
        try RouteTable(routes).match(method, RequestTarget(path).path)
    }

    @Test(arguments: [
        ("/pins/x", "/pins/{cid}"), ("/pins/recover", "/pins/recover"),
        ("/pins/ipfs", "/pins/{cid}"),
        ("/pins/x/recover", "/pins/{root}/recover"), ("/pins/ipfs/recover", "/pins/ipfs/{cid}"),
        ("/pins/x/y/z", "/pins/{cid}/{path*}"),
    ])
    func theMostSpecificPatternWinsInAnyOrder(path: String, pattern: String) throws {
        #expect(try match(.post, path).route.label == pattern)
        let reversed = try RouteTable(routes.reversed()).match(.post, RequestTarget(path).path)
        #expect(reversed.route.label == pattern)
    }

    @Test func theSubpathKeepsItsBytes() throws {
        let found = try match(.post, "/pins/a%2Fb/%FF/c")
        #expect(found.argument == "a/b")
        #expect(found.subpath == [[0xFF], [0x63]])
    }

    @Test func headFallsBackToGet() throws {
        #expect(try match(.head, "/pins/x").route.method == .get)
    }

    @Test func aWrongMethodDiffersFromAWrongPath() {
        let wrongMethod = #expect(throws: Problem.self) { try match(.put, "/pins/x") }
        #expect(wrongMethod?.allowedMethods == "GET, POST, HEAD")
        let wrongPath = #expect(throws: Problem.self) { try match(.get, "/pins") }
        #expect(wrongPath?.code == .pathUnknown)
    }

    @Test func adminWritesAreAuditedAndNeedAReadyPeer() throws {
        let (read, write) = (try match(.get, "/pins/x").route, try match(.post, "/pins/x").route)
        #expect(write.traits == .audited)
        #expect(read.traits.isEmpty)
        try read.checkAvailability(in: .awaitingQuorum)
        #expect(throws: Problem.self) { try write.checkAvailability(in: .awaitingQuorum) }
    }
}
