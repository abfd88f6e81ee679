import Testing

@testable import IngestClient

struct AddressListTests {
    @Test(arguments: [
        ("http://a:1,https://[::1]:2/", ["http://a:1", "https://[::1]:2"]),
        ("http://a:1, http://b:1", ["http://a:1", "http://b:1"]),
        ("http://a/x,y", ["http://a/x,y"]),
    ])
    func onlyACommaBeforeASchemeSeparatesAddresses(list: String, expected: [String]) throws {
        #expect(try ServiceConfiguration.all(in: list).map(\.baseURL) == expected)
    }

    @Test(arguments: [
        ("http://127.0.0.2", true), ("http://[::1]:1", true), ("http://LocalHost:1/a", true),
        ("https://a.test", true), ("http://a.test", false), ("http://127.0.0.1.test", false),
        ("http://localhost.test", false), ("http://[2001:db8::1]", false),
    ])
    func aTokenNeedsTLSOrLoopbackOrPermission(address: String, isSafe: Bool) throws {
        var configuration = try ServiceConfiguration(address: address)
        try configuration.checkProtectsToken()
        configuration.token = "a-token"
        if isSafe {
            try configuration.checkProtectsToken()
        } else {
            #expect(throws: ClientError.exposesToken(address: address)) {
                try ServiceClient([configuration])
            }
        }
        configuration.allowsInsecureHTTP = true
        try configuration.checkProtectsToken()
    }

    @Test(arguments: ["", "http://a,b:2", "http://a:1,ftp://b"])
    func anInvalidAddressIsRejected(list: String) {
        #expect(throws: ClientError.self) { try ServiceConfiguration.all(in: list) }
    }
}
