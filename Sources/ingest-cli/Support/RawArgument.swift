import ArgumentParser
import FileImport

/// An argument that need not be UTF-8, such as a path.
typealias RawArgument = RawPath

extension RawPath: ExpressibleByArgument {
    /// Rejects a parsed command in which an ordinary text option received invalid UTF-8.
    static func rejectInvalidText(in value: Any) throws {
        if let text = value as? String, text.utf8.contains(0) {
            throw CommandOutcome(
                .local,
                "'\(RawArgument(argument: text))' is not valid UTF-8; only paths may use "
                    + "another encoding")
        }
        for child in Mirror(reflecting: value).children { try rejectInvalidText(in: child.value) }
    }
}
