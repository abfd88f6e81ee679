import Testing

@testable import Pinset

/// The commands of read-only patterns and unique names, which a peer of version 8 cannot decode.
struct TeamCommandTests {
    private static var commands: [Command] {
        var token = TokenRecord("the-token-of-the-team", scopes: [.read])
        token.readDatasets = [NamePattern("lab-*")]
        let end = LogTime(millisecondsSinceEpoch: 1)
        return [
            .addToken(token), .catalog(.rotateToken(id: "00000000", successor: token, until: end)),
            .catalog(.keepingNamesUnique(.createDataset(name: "data", owner: "lab"))),
        ]
    }

    @Test func theyAreEncodedCompletelyAndNeedVersion9() throws {
        for command in Self.commands {
            #expect(try Command(decoding: command.encoded) == command)
            #expect(command.requiredVersion == 9)
        }
        var request = ClaimRequest()
        request.keepsNamesUnique = true
        #expect(try ClaimRequest(wire: request.wire) == request && request.requiredVersion == 9)
        let refusal = CatalogRefusal.nameOfOtherOwner("data", owner: "lab")
        #expect(try CatalogRefusal(wire: refusal.wire) == refusal)
    }
}
