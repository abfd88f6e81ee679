import Testing

@testable import IngestAPI

struct SourceURLTests {
    @Test(arguments: [
        ("s3://b/pub/", "s3://b/pub", true), ("s3://b/pub", "s3://b/pub/a b%", true),
        ("s3://b/pub", "s3://b/public", false), ("s3://b", "s3://bb/", false),
        ("https://h/pub/", "HTTPS://H:443/p%75b/x?y", true), ("https://h/", "http://h/", false),
        ("https://h", "https://h:444/", false), ("https://h", "https://h.other/", false),
        ("https://h", "https://h@other/", false), ("https://h/pub", "https://h//pub/x", false),
        ("https://h/pub", "https://h/pub/../x", false),
        ("https://h/pub", "https://h/pub/%2E%2e/x", false),
        ("http://[::1]:80/", "http://[::1]/x", true), ("file:///mnt/a", "file:///mnt//a/./b", true),
        ("file:///mnt/a", "file:///mnt/a/../ab", false),
    ])
    func prefixesMatchWholeHostsAndNames(prefix: String, url: String, isWithin: Bool) throws {
        #expect(try SourceURL(prefix: prefix).contains(SourceURL(url)) == isWithin)
    }

    @Test(arguments: [
        "", "/mnt/share", "ftp://h/x", "file://mnt/x", "file:///a%2Fb", "file:///a%00", "s3://",
        "s3://key:secret@b/", "s3://b/a/../c", "s3://b//c", "s3://../b", "http://h:0/",
        "http://h:x/",
        "http://h\\@/", "http://h/a/..%2Fb", "http://h/a/..%5Cb", "http://h/a/..;/b",
        "http://h/%zz",
        "http://h/a\r\nHost: other",
    ])
    func malformedURLsAreRefused(text: String) {
        #expect(throws: SourceURL.Invalid.self) { try SourceURL(text) }
    }

    @Test func onlyRequestsHaveTheQueryAndOnlyTheirOriginTheCredentials() throws {
        let url = try SourceURL("https://me:p%40ss@h/a b/é?sig=1#part")
        #expect("\(url)" == "https://h/a%20b/%C3%A9")
        #expect(url.withQuery == "https://h/a%20b/%C3%A9?sig=1")
        #expect(try url.following("../c?d").withQuery == "https://h/c?d")
        #expect(try url.following("/c").credentials == Array("me:p@ss".utf8))
        #expect(try url.following("//other/c").credentials == nil)
        #expect(try url.following("http://h/c").credentials == nil)
        #expect(throws: SourceURL.Invalid.self) { try url.following("caf\u{FFFD}.csv") }
        #expect(throws: SourceURL.Invalid.self) { try url.following("file:///c") }
        #expect(throws: SourceURL.Invalid.self) { try SourceURL(prefix: "https://h/?sig=1") }
    }

    @Test func onlyATokenWithTheImportScopeHasSources() throws {
        #expect(try TokenParameters.sources(["HTTP://H:80"], scopes: ["import"]) == ["http://h/"])
        for (sources, scopes) in [
            ([], ["import"]), (["s3://b"], ["read"]), (["s3://b"], ["import", "admin"]),
        ] {
            #expect(throws: ParameterError.self) {
                try TokenParameters.sources(sources, scopes: scopes)
            }
        }
    }
}
