import HTTPTypes
import Hummingbird
import IngestAPI
import Testing

@testable import IngestServer

struct CORSPolicyTests {
    private static let app = "https://app.example"
    private let policy = CORSPolicy(origins: [app])

    private func request(
        _ method: HTTPRequest.Method, from origin: String, _ fields: HTTPFields = [:]
    ) -> HTTPRequest {
        var request = HTTPRequest(
            method: method, scheme: "http", authority: "localhost", path: "/uploads",
            headerFields: fields)
        request.headerFields[.origin] = origin
        return request
    }

    @Test(arguments: [
        ("HTTPS://App.Example:443/", "https://app.example"),
        ("http://[::1]:8080", "http://[::1]:8080"), ("*", "*"),
    ])
    func originsAreWrittenAsBrowsersSendThem(text: String, origin: String) {
        #expect(WebOrigin.normalize(text) == origin)
    }

    @Test(arguments: [
        "", "null", "app.example", "https://*.example", "https://a/path", "https://u@a",
        "http://a:70000",
    ])
    func textThatIsNotAnOriginIsRejected(text: String) {
        #expect(WebOrigin.normalize(text) == nil)
    }

    @Test func onlyListedOriginsMayReadAndWrite() throws {
        for (origin, isAllowed) in [(Self.app, true), (Self.app + ".other", false)] {
            let preflight = request(.options, from: origin, [.accessControlRequestMethod: "PATCH"])
            #expect((policy.preflight(preflight) != nil) == isAllowed)
            var headers: HTTPFields = [.vary: "Accept"]
            policy.addHeaders(to: &headers, for: request(.get, from: origin))
            #expect(headers[.accessControlAllowOrigin] == (isAllowed ? origin : nil))
            #expect(headers[.vary] == "Accept, Origin")
        }
        let pages = PageGuard(names: [], cors: policy)
        try pages.check(request(.post, from: Self.app))
        #expect(throws: Problem.self) {
            try pages.check(request(.post, from: "https://other.example"))
        }
    }

    @Test func tusDiscoveryIsNotAPreflight() {
        #expect(policy.preflight(request(.options, from: Self.app)) == nil)
    }

    @Test func theWildcardAllowsWritesOnlyWhereTokensAreVerified() throws {
        let wildcard = CORSPolicy(origins: ["*"])
        let write = request(.post, from: Self.app, [.authorization: "Bearer anything"])
        try PageGuard(names: nil, cors: wildcard).check(write)
        #expect(throws: Problem.self) { try PageGuard(names: [], cors: wildcard).check(write) }
    }
}
