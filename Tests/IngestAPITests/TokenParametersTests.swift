import Testing

@testable import IngestAPI

struct TokenParametersTests {
    private let now = WallTime(milliseconds: 1_700_000_000_000)

    private func parse(_ query: String) throws -> TokenParameters {
        try TokenParameters(parsing: QueryString.parse(query), now: now)
    }

    @Test func aTokenHasWhatTheQuerySays() throws {
        let found = try parse("scopes=read,ingest&name=ci&expire-in=1h&quota=5")
        #expect(found.scopes == ["read", "ingest"] && found.name == "ci" && found.quota == 5)
        #expect(found.expireAt == now.adding(.seconds(3600)))
    }

    @Test func sizesAndDurationsAcceptUnits() throws {
        let found = try parse("scopes=read&expire-in=7d&quota=1.5+TB")
        #expect(found.quota == 1_500_000_000_000)
        #expect(found.expireAt == now.adding(.seconds(7 * 86400)))
    }

    @Test(arguments: ["scope=read", "quota=-1", "quota=lots", "expire-in=x", "name=a&name=b"])
    func whatItDoesNotKnowIsRefused(query: String) {
        #expect(throws: ParameterError.self) { try parse(query) }
    }
}
