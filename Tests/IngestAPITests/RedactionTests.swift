import Testing

@testable import IngestAPI

struct RedactionTests {
    @Test(arguments: [
        ("/add?api-auth=bearer%3As3cret&pin=true", "/add?api-auth=REDACTED&pin=true"),
        ("api%2Dauth=a=b;c", "api%2Dauth=REDACTED"),
        ("GET /pins?a=1&Access_Token=s3cret failed", "GET /pins?a=1&Access_Token=REDACTED failed"),
        ("https://u:p@ss@a:1,http://u:p@b/x@y", "https://REDACTED@a:1,http://REDACTED@b/x@y"),
    ])
    func removesCredentials(text: String, expected: String) {
        #expect(Redaction.redact(text) == expected)
    }

    @Test(arguments: ["", "/add?meta-author=Zoë&name=token", "token  expired ", "http://a/b@c"])
    func keepsOtherText(text: String) {
        #expect(Redaction.redact(text) == text)
    }

    @Test func malformedSecretIsNotQuoted() {
        #expect(throws: ParameterError.malformedQuery("api-auth=REDACTED")) {
            try QueryString.parse("api-auth=s3cret%zz")
        }
    }
}
