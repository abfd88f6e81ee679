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

    @Test(arguments: ["", "http://a,b:2", "http://a:1,ftp://b"])
    func anInvalidAddressIsRejected(list: String) {
        #expect(throws: ClientError.self) { try ServiceConfiguration.all(in: list) }
    }
}
