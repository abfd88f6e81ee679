/// Shortens the help of the commands with many options to their examples and everyday options.
///
/// The parser's own hidden options would also be missing from completions and from the reference.
enum ShortHelp {
    typealias Group = (title: String, options: [String])

    private static let storage: Group = ("STORAGE", ["--copies", "--erasure"])
    private static let service: Group = ("SERVICE", ["--api", "--token-file", "--enc"])

    static let groups: [String: [Group]] = [
        "add": [
            ("VERSION", ["--name", "--message", "--dry-run", "--quieter"]),
            (
                "SOURCE",
                ["--exclude", "--no-hidden", "--format", "--stdin-from-command", "--keep-going"]
            ),
            storage, service,
        ],
        "put": [
            ("VERSION", ["--message", "--draft", "--dry-run"]),
            ("SOURCE", ["--exclude", "--no-hidden", "--format", "--stdin-from-command"]),
            ("FEED", ["--min-age", "--remove-source"]), service,
        ],
        "import": [
            ("VERSION", ["--message", "--delete", "--overwrite", "--detach"]),
            ("SOURCE", ["--urls", "--exclude", "--format", "--rate", "--keep-going"]),
            storage, service,
        ],
        "get": [
            ("SELECTION", ["--include", "--exclude"]),
            ("DESTINATION", ["--output", "--resume", "--update", "--delete", "--dry-run"]), service,
        ],
    ]

    /// - Returns: `nil` if the arguments ask for the complete help.
    static func text(from complete: String, for arguments: [String]) -> String? {
        guard let command = arguments.first, let groups = groups[command],
            arguments.contains("-h") || arguments.contains("--help")
        else { return nil }
        let paragraphs = complete.split(separator: "\n\n")
        let opening = ["OVERVIEW:", "USAGE:", "ARGUMENTS:", "Examples:"].compactMap { start in
            paragraphs.first { $0.hasPrefix(start) }
        }
        let entries = paragraphs.filter { $0.prefix { $0 != "\n" }.hasSuffix("OPTIONS:") }
            .flatMap { $0.split(separator: "\n  -").dropFirst() }.map {
                "-" + $0.split(separator: "\n").joined(separator: "\n")
            }
        let sections = groups.map { group in
            let everyday = group.options.compactMap { name in
                entries.first { names(in: $0).contains(name[...]) }
            }
            return (["\(group.title) OPTIONS:"] + everyday).joined(separator: "\n  ")
        }
        let end =
            "For the details and all \(entries.count) options, run: ingest-cli \(command) --help-hidden"
        return (opening.map(String.init) + sections + [end]).joined(separator: "\n\n")
    }

    private static func names(in entry: String) -> [Substring] {
        entry.split { $0.isWhitespace || $0 == "," }.prefix { $0.hasPrefix("-") }
    }
}
