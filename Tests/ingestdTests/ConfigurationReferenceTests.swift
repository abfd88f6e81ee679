import Foundation
import Testing

@testable import ingestd

/// `docs/reference/configuration.md` is what the code says.
struct ConfigurationReferenceTests {
    private static let head = """
        # Configuration

        A flag (`ingestd run --help`) overrides the environment, which overrides `ingestd.yaml` in the data directory. In that
        file, the part of a name before the dot is a section, and a YAML null selects the default. `ingestd check-config`
        validates the settings and prints their effective values.

        `ingestd init` writes the settings that you did not choose as comments, such as `#copies: auto`, so that they follow
        [changed defaults](../operations/upgrades.md#changed-defaults). To change one, remove the `#`. Start a file of your own
        with the line `# ingestd-format: 2`.

        Settings marked *Same on every server* concern the whole cluster. `ingest-cli health` has a note if they differ.

        - **Sizes** take a fraction and a case-insensitive unit: `500G`, `2GiB`, `1.5 TB`. `GB` is decimal; `G` and `GiB` are
          binary. The same syntax applies to flags and URL parameters.
        - **Durations** combine `ms`, `s`, `min` or `m`, `h`, `d`, `w`, `mo` (31 days) and `y` (365.25 days, rounded up to whole
          days): `7d`, `1h30min`. One after which data is deleted refuses `m`, which other programs read as months. In settings,
          a plain number means seconds, and gets a warning if that is improbable. An `audit.retention` without a unit deletes no
          entry. Timers range from `50ms` to `1h`.
        - **Files** may be UTF-8, or UTF-16 with a byte order mark, and may have any line ending.

        """

    private static var text: String {
        var text = head
        var section = ""
        for setting in Setting.all {
            if setting.section != section {
                section = setting.section
                text +=
                    "\n## \(section)\n\n| Setting | Environment | Default | Description |\n|---|---|---|---|\n"
            }
            let help =
                setting.help.replacingOccurrences(of: "\n", with: " ")
                + (setting.comparedAs == nil ? "" : " *Same on every server.*")
            let value = setting.defaultValue.isEmpty ? "" : "`\(setting.defaultValue)`"
            text += "| `\(setting.name)` | `\(setting.variable)` | \(value) | \(help) |\n"
        }
        return text
    }

    /// `REWRITE_REFERENCE=1` writes it anew.
    @Test func theReferenceOfTheConfigurationIsWhatTheCodeSays() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../docs/reference/configuration.md").standardized
        if ProcessInfo.processInfo.environment["REWRITE_REFERENCE"] == "1" {
            try Self.text.write(to: file, atomically: true, encoding: .utf8)
        }
        #expect(try String(contentsOf: file, encoding: .utf8) == Self.text)
    }
}
