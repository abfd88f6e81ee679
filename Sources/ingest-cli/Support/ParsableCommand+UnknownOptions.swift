import ArgumentParser
import IngestAPI

extension ParsableCommand {
    /// Like `parseAsRoot`, but a mistyped option is reported in place of what follows from it.
    static func parseNamingUnknownOptions(_ arguments: [String]) throws -> any ParsableCommand {
        do {
            return try parseAsRoot(arguments)
        } catch {
            guard exitCode(for: error) != .success,
                CommandSuggestion.message(for: arguments, of: self) == nil,
                let message = UnknownOption.message(for: arguments, description: _dumpHelp())
            else { throw error }
            throw CommandOutcome(.local, message.replacing("\0", with: "\\x"))
        }
    }
}
