import ArgumentParser
import Testing

@testable import ingest_cli

struct ShortHelpTests {
    @Test func theShortHelpHasEveryEverydayOptionOnAboutOneScreen() throws {
        let commands: [String: any ParsableCommand.Type] = [
            "add": AddCommand.self, "put": PutCommand.self, "get": GetCommand.self,
        ]
        for (name, command) in commands {
            let complete = IngestCommand.helpMessage(for: command, columns: 80)
            let text = try #require(
                ShortHelp.text(from: complete, for: [name, "--help"], isTerminal: true))
            let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
            #expect(lines.count <= 45 && lines.contains("Examples:"), "\(text)")
            #expect(lines.count { $0.hasPrefix("  -") } == ShortHelp.options[name]?.count)
            #expect(
                ShortHelp.text(from: complete, for: [name, "--help"], isTerminal: false) == nil)
            #expect(ShortHelp.text(from: complete, for: ["help", name], isTerminal: true) == nil)
        }
    }
}
