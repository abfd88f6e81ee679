import Testing

@testable import IngestClient

struct ForwardProxyTests {
    private func proxy(
        _ address: String, url: String = "proxy.test:3128", except exceptions: String = ""
    ) throws -> ForwardProxy? {
        let variables = ["HTTPS_PROXY": url, "NO_PROXY": exceptions]
        return try ForwardProxy.selected(for: ServiceConfiguration(address: address)) {
            variables[$0]
        }
    }

    @Test(arguments: [
        ("a.lab.test", "*"), ("a.lab.test", "x.test, LAB.test"), ("lab.test/ingest", ".lab.test"),
        ("a.lab.test", "*.lab.test:443"), ("192.0.2.127", "192.0.2.0/25"),
        ("192.0.2.1:9094", "192.0.2.1:9094"), ("[2001:db8::1]:9094", "2001:db8::/32"),
        ("localhost", ""), ("127.0.0.2", ""), ("[::1]:9094", ""),
    ])
    func exceptionsAndLoopbackConnectDirectly(host: String, exceptions: String) throws {
        #expect(try proxy("https://\(host)", except: exceptions) == nil)
    }

    @Test(arguments: [
        ("slab.test", "lab.test"), ("lab.test:9094", "lab.test:443"), ("lab.test", ",.,/,"),
        ("192.0.2.128", "192.0.2.0/25"), ("192.0.2.1", "2.1,192.0.2.0/99,::/0"),
    ])
    func otherHostsUseTheProxy(host: String, exceptions: String) throws {
        #expect(try proxy("https://\(host)", except: exceptions)?.port == 3128)
    }

    @Test func plainHTTPConnectsDirectly() throws {
        #expect(try proxy("http://lab.test") == nil)
    }

    @Test(arguments: ["socks5://proxy.test", "http://", "proxy.test:99999"])
    func invalidProxiesAreRejected(url: String) {
        #expect(throws: ClientError.badProxy) { try proxy("https://lab.test", url: url) }
    }
}
