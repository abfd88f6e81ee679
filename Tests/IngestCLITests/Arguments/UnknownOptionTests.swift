import ArgumentParser
import IngestAPI
import Testing

@testable import ingest_cli

struct UnknownOptionTests {
    private static let description = IngestCommand._dumpHelp()

    private func message(_ line: String) -> String? {
        UnknownOption.message(
            for: line.split(separator: " ").map(String.init), description: Self.description)
    }

    @Test func theOptionIsReportedInPlaceOfTheValidation() {
        let outcome = #expect(throws: CommandOutcome.self) {
            try IngestCommand.parseNamingUnknownOptions(["dataset", "set", "d", "--keep-lats", "3"])
        }
        #expect(outcome?.message == "unknown option '--keep-lats'; did you mean '--keep-last'?")
    }

    @Test func everyCommandNamesTheOptionWithoutItsValue() {
        var pending: [([String], any ParsableCommand.Type)] = [([], IngestCommand.self)]
        while let (path, command) = pending.popLast() {
            pending += command.configuration.subcommands.map { (path + [$0._commandName], $0) }
            let words = path + ["--no-such-thing=secret"]
            let name = (["ingest-cli"] + path).joined(separator: " ")
            #expect(
                UnknownOption.message(for: words, description: Self.description)
                    == "unknown option '--no-such-thing'; '\(name) --help' lists the options")
        }
    }

    @Test(arguments: [
        ("--api add pin update z --expires-in 3d", "--expires-in"), ("add -Z a", "-Z"),
        ("add -name x a", "-name"), ("add --rmin -1 --nmae x", "--nmae"),
    ])
    func anUnknownOptionIsFound(line: String, option: String) {
        #expect(message(line)?.hasPrefix("unknown option '\(option)'") == true)
    }

    @Test(arguments: [
        "dataset set d", "add -- --file", "add - --name=--x", "add --name --x", "get a -o b",
    ])
    func otherMistakesKeepTheirMessage(line: String) {
        #expect(message(line) == nil)
    }

    @Test func aMuchShorterRetentionRuleIsNotSuggested() {
        #expect(message("prune d --keep-yearly 3")?.hasSuffix("lists the options") == true)
    }
}
