import Pinset
import Testing

@testable import ingestd

struct TokenPatternTests {
    @Test func aCommaInTheTokenFileGetsAWarningAndSeparatesNothing() throws {
        let secret = "the-token-of-the-lab"
        let listing = try AccessTokens.parse(
            Array("\(secret) read dataset=lab/*,reference dataset=other".utf8), path: "tokens")
        let tokens = listing.tokens
        let warnings = AccessTokens.warnings(about: listing)
        #expect(warnings.count == 1 && warnings[0].contains("'lab/*,reference' is one pattern"))
        #expect(!warnings[0].contains(secret))
        #expect(!tokens[0].admits(name: "reference") && !tokens[0].admits(name: "lab/raw"))
    }
}
