import IngestAPI
import Testing

struct VersionParametersTests {
    private func parse(_ query: String) throws -> AddParameters {
        try AddParameters(parsing: QueryString.parse(query), now: WallTime(seconds: 0))
    }

    @Test func aQueryKeepsThem() throws {
        let parameters = try parse(
            "name=a&message=two%0Alines&if-version=0&batch=b&version-number=7"
                + "&version-created=2020-01-31T12:00:00Z&cid-options=hash%3Dblake3")
        let version = parameters.pin.version
        #expect(version.message == "two\nlines")
        #expect(version.expectedVersion == 0)
        #expect(version.number == 7)
        #expect(version.cidOptions == "hash=blake3")
        #expect(try parse(QueryString.encode(parameters.queryItems)) == parameters)
    }

    @Test(arguments: [
        "message=m", "if-version=1", "version-number=1", "version-created=2020-01-31T12:00:00Z",
        "name=a&if-version=-1", "name=a&if-version=latest", "name=a&version-number=0",
        "name=a&version-created=yesterday", "name=a&message=%1B%5B2J", "name=a&batch=%0A",
    ])
    func invalidValuesAndValuesWithoutANameAreRejected(query: String) {
        #expect(throws: ParameterError.self) { try parse(query) }
    }

    @Test func theLinesOfAMessageMayEndInCRLF() throws {
        #expect(try parse("name=a&message=a%0D%0Ab%0D").pin.version.message == "a\nb")
        #expect(throws: ParameterError.self) { try parse("name=a&message=a%0Db") }
    }

    @Test func anUpdateRejectsThem() {
        #expect(throws: ParameterError.self) {
            try PinUpdateParameters(
                parsing: QueryString.parse("update=true&name=a&message=m"), now: .zero)
        }
    }

    @Test func anExplicitDefaultShardSizeIsSent() throws {
        #expect(try parse("").queryItems.isEmpty)
        #expect(try parse("shard-size=100MiB").queryItems.map(\.name) == ["shard-size"])
    }

    @Test func cidOptionsListOnlyWhatChangesTheProfile() throws {
        let redundant = "cid-version=0&chunker=size-262144&wrap-with-directory=true&mode=0644"
        #expect(try parse(redundant).cidOptions == "profile=unixfs-v0-2015")
        #expect(
            try parse("raw-leaves=true&cid-version=1").cidOptions
                == "profile=unixfs-v0-2015&cid-version=1")
    }
}
