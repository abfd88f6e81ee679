import Testing

@testable import IPFSServer
@testable import IngestServer

struct ProviderAddressTests {
    @Test(arguments: [
        ("https://Example.org/", "/dns/example.org/tcp/443/tls/http"),
        ("http://127.0.0.1:8080", "/ip4/127.0.0.1/tcp/8080/http"),
        ("http://[::1]", "/ip6/::1/tcp/80/http"), ("https://[::1]:1", "/ip6/::1/tcp/1/tls/http"),
    ])
    func anOriginBecomesAMultiaddress(url: String, expected: String) {
        #expect(ProviderAddress(url: url)?.description == expected)
    }

    @Test(arguments: [
        "", "a", "ftp://a", "http://", "http://a/b", "http://a:0", "http://a:65536", "http://u@a",
        "http://[a]", "http://::1", "http://a?b",
    ])
    func anythingElseIsRejected(url: String) { #expect(ProviderAddress(url: url) == nil) }

    @Test func aNegatedProtocolOverridesAWantedOne() throws {
        let address = try #require(ProviderAddress(url: "https://a"))
        #expect(address.matches(filter: ["quic", "tls"]) && address.matches(filter: ["!ip6"]))
        #expect(!address.matches(filter: ["quic"]) && !address.matches(filter: ["tls", "!dns"]))
    }
}
