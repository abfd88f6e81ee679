import IngestAPI
import Testing

struct GatewaySourceTests {
    @Test(arguments: [
        ("http://a:8080/ipfs/", "http://a:8080"), ("http://a/%a0/ipfs", "http://a/%a0"),
        ("http://a/%69pfs", "http://a/%69pfs"), ("http://a/b%2Fipfs", "http://a/b%2Fipfs"),
        ("http://ipfs", "http://ipfs"),
    ])
    func onlyAFinalIPFSComponentIsRemoved(text: String, url: String) {
        #expect(GatewaySource(text)?.url == url)
    }

    @Test(arguments: [
        ("https://:secret@a", "Bearer secret"), ("https://secret@a", "Bearer secret"),
        ("https://u:p%40@a", "Basic dTpwQA=="),
    ])
    func credentialsMoveToTheHeader(text: String, authorization: String) {
        #expect(GatewaySource(text)?.authorization == authorization)
        #expect(GatewaySource(text)?.url == "https://a")
    }

    @Test(arguments: [
        "https://:%ff@a", "https://%ff:p@a", "https://:a%0Db@a", "a:80", "http://a?b",
        "http://a?%a0", "http://a#%a0",
    ])
    func invalidSourcesAreRejected(text: String) {
        #expect(GatewaySource(text) == nil)
    }
}
