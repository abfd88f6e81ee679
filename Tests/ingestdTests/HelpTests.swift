import ArgumentParser
import Testing

@testable import ingestd

struct HelpTests {
    @Test func runListsItsOwnOptionsBeforeTheDaemonOptions() throws {
        let help = IngestDaemon.help(from: IngestDaemon.helpMessage(for: RunCommand.self))
        let own = try #require(help.firstRange(of: "  --replace-storage "))
        let shared = try #require(help.firstRange(of: "DAEMON OPTIONS:\n  --listen"))
        #expect(own.upperBound < shared.lowerBound)
        #expect(help.hasSuffix(".\n") && !help.contains("\n\n\n"))
    }

    @Test func otherCommandsReferToRun() {
        let help = IngestDaemon.help(from: IngestDaemon.helpMessage(for: RecoverCommand.self))
        #expect(help.contains("  --data ") && help.contains("  --from-disks "))
        #expect(!help.contains("--tls-key") && help.contains("ingestd run --help"))
    }

    @Test(arguments: [("recover --from-disk", "--from-disks"), ("--capacty 1G", "--capacity")])
    func aMistypedOptionIsNamed(line: String, suggestion: String) {
        let error = #expect(throws: ValidationError.self) {
            try IngestDaemon.parseNamingUnknownOptions(line.split(separator: " ").map(String.init))
        }
        #expect(error?.message.hasSuffix("did you mean '\(suggestion)'?") == true)
    }

    @Test(arguments: ["--host", "--host-tag"])
    func theDaemonAcceptsTheHostFlagOfInit(flag: String) throws {
        #expect(try SettingOptions.parse([flag, "one"]).flags.values == ["peer.host": "one"])
    }
}
