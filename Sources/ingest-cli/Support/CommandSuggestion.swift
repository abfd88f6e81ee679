import ArgumentParser
import IngestAPI

/// Finds the command that an unknown word probably means.
enum CommandSuggestion {
    /// What other tools call our commands.
    private static let synonyms = [
        "upload": "add", "push": "add", "backup": "add", "download": "get", "pull": "get",
        "sync": "get --update", "list": "ls", "delete": "rm", "remove": "rm", "move": "mv",
        "copy": "cp", "log": "versions", "datasets": "dataset ls",
    ]

    /// - Returns: `nil` unless the first word after the service options is no command.
    static func message(for arguments: [String], of root: any ParsableCommand.Type) -> String? {
        var parent = root
        var path = [root._commandName]
        let words = arguments.dropFirst(serviceOptionCount(in: arguments))
        for word in words.prefix(while: { !$0.hasPrefix("-") && $0 != "help" }) {
            let commands = parent.configuration.subcommands
            if let known = commands.first(where: { names(of: $0).contains(word) }) {
                parent = known
                path.append(word)
                continue
            }
            // A default subcommand takes the word as its argument.
            guard !commands.isEmpty, parent.configuration.defaultSubcommand == nil else {
                return nil
            }
            let prefix = path.joined(separator: " ")
            let advice = nearest(to: word, among: commands).map {
                "did you mean '\(prefix) \($0)'?"
            }
            return "unknown command '\(word)'; "
                + (advice ?? "'\(prefix) --help' lists the commands")
        }
        return nil
    }

    /// How many of the first arguments are options such as `--api`, or their values.
    private static func serviceOptionCount(in arguments: [String]) -> Int {
        // A prefix that does not parse ends in an option without its value, or in another word.
        (0...min(arguments.count, 10)).last {
            (try? ServiceOptions.parse(Array(arguments.prefix($0)))) != nil
        } ?? 0
    }

    private static func nearest(to word: String, among commands: [any ParsableCommand.Type])
        -> String?
    {
        let known = commands.flatMap(names)
        if let synonym = synonyms[word], known.contains(String(synonym.prefix { $0 != " " })) {
            return synonym
        }
        let parent = commands.first { $0.configuration.subcommands.flatMap(names).contains(word) }
        return parent.map { "\($0._commandName) \(word)" }
            ?? EditDistance.nearest(to: word, among: known)
    }

    private static func names(of command: any ParsableCommand.Type) -> [String] {
        [command._commandName] + command.configuration.aliases
    }
}
