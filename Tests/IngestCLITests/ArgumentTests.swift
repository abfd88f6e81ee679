import ArgumentParser
import IngestAPI
import Testing

@testable import ingest_cli

struct ArgumentTests {
    @Test func everyByteSurvivesTheArgumentParser() throws {
        let path = RawArgument(bytes: UInt8(1)...UInt8.max)
        let command = try AddCommand.parse([path.encoded, "--ignore=" + path.encoded])
        #expect(command.paths == [path] && command.sourceFlags.ignore == [path])
        try RawArgument.rejectInvalidText(in: command)
    }

    @Test(arguments: ["--name", "--metadata", "--api"])
    func textOptionsRejectInvalidUTF8(flag: String) throws {
        let command = try AddCommand.parse(["a", flag, RawArgument(bytes: [0xE9]).encoded])
        #expect(throws: CommandOutcome.self) { try RawArgument.rejectInvalidText(in: command) }
    }

    @Test func addSendsOnlyThePinOptionsThatWereGiven() throws {
        func sent(_ arguments: String...) throws -> String {
            QueryString.encode(try AddCommand.parse(arguments).addParameters().pin.queryItems)
        }
        #expect(try sent("a") == "")
        #expect(try sent("a", "--rmax", "1") == "replication-max=1")
        #expect(try sent("a", "--shard-size", "1.5 GB") == "shard-size=1500000000")
    }

    @Test func presignRejectsAVersionReference() throws {
        #expect(throws: (any Error).self) { try S3Command.Presign.parse(["photos@1/a"]) }
        #expect(try S3Command.Presign.parse(["photos--1/a@b"]).object == "photos--1/a@b")
    }

    @Test func aPathInPlaceOfAShardNumberGetsAHint() throws {
        #expect(try ShardsCommand.Why.parse(["photos", "12"]).number == 12)
        let error = #expect(throws: (any Error).self) {
            try ShardsCommand.Why.parse(["photos", "a.jpg"])
        }
        #expect(ShardsCommand.Why.message(for: try #require(error)).contains("NAME/PATH"))
    }

    @Test func flagsUseTheSharedParsers() throws {
        #expect(try FlagValue.rate("1.5 MB/s", flag: "--limit-upload") == 1_500_000)
        #expect(try FlagValue.duration("7d", flag: "--retry-for") == .seconds(604_800))
        #expect(throws: CommandOutcome.self) { try FlagValue.rate("0", flag: "--limit-upload") }
        #expect(throws: CommandOutcome.self) { try FlagValue.duration("-1s", flag: "--retry-for") }
    }
}
