import Testing

/// A daemon serves cluster versions 9 to 11. The rules of earlier ones exist only for a replay.
struct ClusterVersionTests {
    @Test func onlyReplayRulesNameAnEarlierVersion() throws {
        let comparison = /[cC]lusterVersion\W*\s[<>=!]=?\s[1-9]\b|require\(\s*version: [1-9]\b/
        for target in try Sources.targets() {
            for (file, text) in try Sources.files(of: target) {
                let found = text.firstMatch(of: comparison)?.output
                #expect(found == nil, "\(target)/\(file) compares the cluster version")
            }
        }
    }

    @Test func theRulesOfServedVersionsHaveNames() throws {
        let comparison = /[cC]lusterVersion\W*\s[<>=!]=?\s\d/
        for target in try Sources.targets() {
            for (file, text) in try Sources.files(of: target)
            where file != "PinsetState+VersionRules.swift" {
                let found = text.firstMatch(of: comparison)?.output
                #expect(found == nil, "\(target)/\(file) compares the cluster version")
            }
        }
    }

    @Test func onlyCodeThatReadsStoredStatesConsultsReplayRules() throws {
        let rules = try Sources.text(of: "Sources/Pinset/ReplayRules.swift")
        let names = rules.matches(of: /package var (\w+): Bool/).map(\.1)
        try #require(!names.isEmpty)
        for target in try Sources.targets()
        where !["Pinset", "Recovery", "ReplicatedLog"].contains(target) {
            // A data directory of any release can be added as a disk.
            for (file, text) in try Sources.files(of: target) where file != "MergedDaemon.swift" {
                let used = names.filter { text.contains("rules.\($0)") }
                #expect(used.isEmpty, "\(target)/\(file) consults a replay rule")
            }
        }
    }
}
