import ArgumentParser
import Testing

@testable import ingest_cli

struct ShortHelpTests {
    private static let twoScreens = 100

    @Test func everyHelpFitsTwoScreensAndHasItsEverydayOptions() {
        for command in IngestCommand.configuration.subcommands {
            let name = command._commandName
            let complete = IngestCommand.helpMessage(for: command, columns: 80)
            let text = ShortHelp.text(from: complete, for: [name, "--help"]) ?? complete
            let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
            #expect(lines.count <= Self.twoScreens, "\(text)")
            guard let groups = ShortHelp.groups[name] else { continue }
            #expect(lines.contains("Examples:"))
            #expect(lines.count { $0.hasPrefix("  -") } == groups.flatMap(\.options).count)
            #expect(ShortHelp.text(from: complete, for: [name, "--help-hidden"]) == nil)
            #expect(ShortHelp.text(from: complete, for: ["help", name]) == nil)
        }
    }
}
