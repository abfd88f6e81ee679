import Testing

@testable import ingestd

/// What a peer reports of the settings that concern the whole cluster.
struct SharedSettingTests {
    private func shared(_ given: [String: String]) throws -> [String: String] {
        try SettingValues { given[$0] }.shared()
    }

    @Test(arguments: [
        ("api.keep-for", "24h", "86400", "25h"), ("locks.max", "1w", "6d 24h", "1w1ms"),
        ("cluster.unique-names", "true", "TRUE", "false"), ("cluster.copies", "auto", "Auto", "1"),
        ("api.removed-data-factor", "2", " 02", "0"), ("cluster.erasure", "4+2", "4 2", "8+4"),
        ("api.default-draft", "s3", "s3", "S3"),
    ])
    func onlyAnotherMeaningDiffers(name: String, value: String, same: String, other: String) throws
    {
        #expect(try shared([name: value]) == shared([name: same]))
        #expect(try shared([name: value]) != shared([name: other]))
    }

    @Test func theSettingsOfOneServerAreNotReported() throws {
        let own = ["peer.name": "a", "cluster.shard-size": "1GiB", "cluster.max-version": "9"]
        #expect(try shared(own) == shared([:]))
    }

    @Test(arguments: ["8", "12", "nine"])
    func aClusterVersionThatIsNotServedIsRefused(text: String) {
        #expect(throws: ConfigurationError.self) { try SettingValues { _ in text }.maxVersion() }
    }

    @Test func replicasDoNotMatterBesideAnErasureCode() throws {
        let code = ["cluster.erasure": "4+2"]
        #expect(try shared(code) == shared(code.merging(["cluster.copies": "2"]) { $1 }))
    }

    @Test(arguments: ["0", "automatic", "", "1.5"])
    func invalidReplicasAreRefused(text: String) {
        #expect(throws: ConfigurationError.self) { try SettingValues { _ in text }.copyCount() }
    }
}
