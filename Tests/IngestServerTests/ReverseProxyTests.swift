import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

struct ReverseProxyTests {
    private func headers(_ pairs: [String: String]) -> HTTPFields {
        HTTPFields(pairs.map { HTTPField(name: HTTPField.Name($0.key)!, value: $0.value) })
    }

    private func location(_ pairs: [String: String], path: String = "/uploads") -> String {
        let request = HTTPRequest(
            method: .post, scheme: nil, authority: nil, path: path, headerFields: headers(pairs))
        return ReverseProxy.location("/uploads/1", for: request)
    }

    @Test func locationIsRelativeOnlyForProtocolClientsBehindAProxy() {
        let both = ["Via": "1.0 a", "Tus-Resumable": "1.0.0"]
        #expect(location(both, path: "/uploads?filename=a/b") == "uploads/1")
        #expect(location(both, path: "/uploads/") == "../uploads/1")
        #expect(location(["Via": "1.0 a"]) == "/uploads/1")
        #expect(location(["Tus-Resumable": "1.0.0"]) == "/uploads/1")
    }

    @Test(arguments: [
        ("/a/b/", "/a/b"), ("/", ""), ("//host", "/host"), ("/\\host", ""), ("http://host", ""),
    ])
    func announcedPrefixStaysOnTheSameHost(prefix: String, expected: String) {
        #expect(location(["X-Forwarded-Prefix": prefix]) == expected + "/uploads/1")
    }

    @Test func responseIsDeferredWhereAProxyIsLikely() {
        var progress = AddParameters()
        progress.reportsProgress = true
        let sized = headers(["Content-Length": "9"])
        #expect(AddResponse.mayStartEarly([:], AddParameters(), .kubo))
        #expect(AddResponse.mayStartEarly(sized, progress, .cluster))
        let streaming = [QueryItem(name: "stream-channels", value: "true")]
        #expect(!AddResponse.mayStartEarly([:], AddParameters(), .cluster))
        #expect(AddResponse.mayStartEarly([:], AddParameters(), .cluster, query: streaming))
        #expect(!AddResponse.mayStartEarly(sized, AddParameters(), .cluster, query: streaming))
        #expect(!AddResponse.mayStartEarly(sized, progress, .kubo))
        #expect(!AddResponse.mayStartEarly(sized, AddParameters(), .cluster))
        #expect(!AddResponse.mayStartEarly(headers(["X-Forwarded-For": "a"]), progress, .cluster))
    }
}
