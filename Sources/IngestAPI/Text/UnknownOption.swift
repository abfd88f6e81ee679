import FoundationEssentials

/// Finds a mistyped option in a command line that does not parse.
///
/// The argument parser validates a command before it looks for unknown options, so its own error
/// is often about a consequence, such as a missing or surplus argument.
package enum UnknownOption {
    /// A command in the parser's JSON description of a program.
    private struct Command: Decodable {
        let commandName: String
        let aliases: [String]?
        let arguments: [Argument]?
        let subcommands: [Command]?
        let defaultSubcommand: String?

        func subcommand(_ word: String?) -> Command? {
            subcommands?.first { command in
                ([command.commandName] + (command.aliases ?? [])).contains { $0 == word }
            }
        }

        /// The commands that run if no further subcommand is named.
        var defaults: [Command] { subcommand(defaultSubcommand).map { [$0] + $0.defaults } ?? [] }
    }

    private struct Argument: Decodable {
        struct Name: Decodable {
            let kind: String
            let name: String
        }

        let kind: String
        let parsingStrategy: String
        let names: [Name]?

        var spellings: [String] { (names ?? []).map { ($0.kind == "long" ? "--" : "-") + $0.name } }
    }

    /// - Parameter description: The program's `_dumpHelp()`.
    /// - Returns: `nil` if all options are known, or if another mistake precedes the unknown one.
    package static func message(for arguments: [String], description: String) -> String? {
        // If the parser changes the format, its own error still applies.
        let root = try? JSONDecoder().decode(Description.self, from: Data(description.utf8))
        guard var command = root?.command else { return nil }
        var path = [command]
        var words = arguments[...]
        while let word = words.popFirst(), word != "--" {
            if let subcommand = command.subcommand(word) {
                command = subcommand
                path.append(subcommand)
            }
            guard let name = optionName(in: word) else { continue }
            let options = (path + command.defaults).flatMap { $0.arguments ?? [] }
            guard let option = find(name, among: options) else {
                return message(for: name, among: options, in: path)
            }
            guard option.kind == "option", name == word, let value = words.popFirst() else {
                continue
            }
            if value.hasPrefix("-"), value != "-", option.parsingStrategy != "unconditional" {
                return nil
            }
        }
        return nil
    }

    private struct Description: Decodable {
        let command: Command
    }

    /// Without a value, which may be secret.
    private static func optionName(in word: String) -> String? {
        guard word.hasPrefix("-"), word.first(where: { $0 != "-" })?.isLetter == true,
            !word.hasPrefix("--generate-completion-script")
        else { return nil }
        return String(word.prefix { $0 != "=" })
    }

    /// For combined short options such as `-rq`, the last one.
    private static func find(_ name: String, among options: [Argument]) -> Argument? {
        let spellings = name.hasPrefix("--") ? [name] : name.dropFirst().map { "-\($0)" }
        let found = spellings.compactMap { text in options.first { $0.spellings.contains(text) } }
        return found.count == spellings.count ? found.last : nil
    }

    private static func message(for name: String, among options: [Argument], in path: [Command])
        -> String
    {
        let longNames = options.flatMap(\.spellings).filter { $0.hasPrefix("--") }
        let nearest = name.count > 2 ? EditDistance.nearest(to: name, among: longNames) : nil
        let command = path.map(\.commandName).joined(separator: " ")
        return "unknown option '\(name)'; "
            + (nearest.map { "did you mean '\($0)'?" } ?? "'\(command) --help' lists the options")
    }
}
