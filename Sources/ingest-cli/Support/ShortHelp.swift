/// Shortens the help of the commands with many options to their examples and everyday options.
enum ShortHelp {
    static let options: [String: [String]] = [
        "add": [
            "--name", "--no-hidden", "--exclude", "--copies", "--erasure", "--dry-run",
            "--keep-going",
            "--quieter", "--api",
        ],
        "put": [
            "--message", "--draft", "--no-hidden", "--exclude", "--dry-run", "--stdin-from-command",
            "--api",
        ],
        "get": [
            "--output", "--include", "--exclude", "--resume", "--update", "--delete", "--dry-run",
            "--api",
        ],
    ]

    /// `--help` stays complete in a pipe, where scripts search it.
    ///
    /// - Returns: `nil` if the arguments ask for the complete help.
    static func text(from complete: String, for arguments: [String], isTerminal: Bool) -> String? {
        guard let command = arguments.first, let names = options[command],
            arguments.contains("-h") || isTerminal && arguments.contains("--help")
        else { return nil }
        let paragraphs = complete.split(separator: "\n\n")
        let opening = ["OVERVIEW:", "USAGE:", "Examples:"].compactMap { start in
            paragraphs.first { $0.hasPrefix(start) }
        }
        let entries = paragraphs.filter { $0.prefix { $0 != "\n" }.hasSuffix("OPTIONS:") }
            .flatMap { $0.split(separator: "\n  -").dropFirst() }.map {
                "-" + $0.split(separator: "\n").joined(separator: "\n")
            }
        let everyday = names.compactMap { name in
            entries.first { entry in
                entry.split { $0.isWhitespace || $0 == "," }.prefix { $0.hasPrefix("-") }.contains(
                    name[...])
            }
        }
        let rest = [
            (["EVERYDAY OPTIONS:"] + everyday).joined(separator: "\n  "),
            "For the details and all \(entries.count) options, run: ingest-cli help \(command)",
        ]
        return (opening.map(String.init) + rest).joined(separator: "\n\n")
    }
}
