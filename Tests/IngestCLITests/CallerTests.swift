import Testing

@testable import ingest_cli

/// What the client takes from its caller's environment.
struct CallerTests {
    @Test(arguments: [
        (["A=1", "GCONV_PATH=/own"], ["A=1", "GCONV_PATH=/own"]),
        (["A=1", "INGEST_CALLER_GCONV_PATH=", "GCONV_PATH=/archive"], ["A=1"]),
        (["GCONV_PATH=/archive", "INGEST_CALLER_GCONV_PATH=GCONV_PATH=/own"], ["GCONV_PATH=/own"]),
    ])
    func aProducerDoesNotSeeTheLauncher(environment: [String], expected: [String]) {
        let caller = CallerSettings(
            environment: environment.map { Array($0.utf8) }, openFileLimit: 64)
        #expect(caller.environment == expected.map { Array($0.utf8) })
    }

    @Test func onlyAnExplicitLocaleWithoutUTF8SelectsASCII() {
        func lacksUTF8(_ variables: [String: String]) -> Bool {
            Symbols.lacksUTF8 { variables[$0] }
        }
        #expect(lacksUTF8(["LC_ALL": "C", "LANG": "en_US.UTF-8"]))
        #expect(lacksUTF8(["LANG": "de_DE.ISO-8859-1"]))
        #expect(!lacksUTF8([:]))
        #expect(!lacksUTF8(["LC_ALL": "", "LC_CTYPE": "C.utf8", "LANG": "C"]))
    }
}
