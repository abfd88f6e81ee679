import FileImport
import IngestAPI

/// The patterns of an ignore file and of `--exclude`, as the lines of a `.gitignore`.
///
/// A pattern that cannot match because of its encoding is refused: the command would otherwise
/// upload or delete the files that it was meant to spare.
struct IgnorePatterns {
    private(set) var fileLines: [String] = []
    private var argumentLines: [String] = []
    /// About whitespace that .gitignore syntax treats as part of a name.
    private(set) var warnings: [String] = []

    init(file: TypedFile?, arguments: [RawArgument] = []) throws {
        if let file { try read(file) }
        argumentLines = try arguments.map {
            try Self.checked(IgnoreRules.line(forArgument: $0.bytes), at: "--exclude '\($0)'")
        }
    }

    var lines: [String] { fileLines + argumentLines }

    var rules: IgnoreRules { IgnoreRules(lines: lines.map { Array($0.utf8) }) }

    /// Reads the patterns, and prints the warnings.
    static func load(file: TypedFile?, arguments: [RawArgument]) throws -> IgnorePatterns {
        let patterns = try IgnorePatterns(file: file, arguments: arguments)
        for warning in patterns.warnings { Console.shared.warn(warning) }
        return patterns
    }

    private mutating func read(_ file: TypedFile) throws {
        var file = file
        // Common templates match macOS's "Icon\r" files with a CR that is not a line ending.
        for (pattern, replacement) in [("[\r]", "[[:cntrl:]]"), ("Icon\r\r", "Icon[[:cntrl:]]\r")] {
            file.bytes.replace(Array(pattern.utf8), with: Array(replacement.utf8))
        }
        let (space, tab) = (UInt8(ascii: " "), UInt8(ascii: "\t"))
        let lines = try file.decoded(TextFile.normalized)
            .split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        for (index, line) in lines.enumerated() {
            let place = "\(file.path), line \(index + 1)"
            guard let first = line.first(where: { $0 != space && $0 != tab }),
                first != UInt8(ascii: "#")
            else { continue }
            fileLines.append(try Self.checked(Array(line), at: place))
            guard line.first != first || line.last(where: { $0 != space }) == tab else { continue }
            warnings.append(
                "\(place): leading whitespace and trailing tabs are part of the pattern, as in "
                    + ".gitignore; remove them unless the name contains them")
        }
    }

    private static func checked(_ line: [UInt8], at place: String) throws -> String {
        // An editor that has misread the file saves U+FFFD in place of each invalid byte.
        guard let text = String(validating: line, as: UTF8.self),
            !text.unicodeScalars.contains("\u{FFFD}")
        else {
            throw CommandOutcome(
                .local,
                "\(place): the pattern has a character that is not valid UTF-8; retype it in UTF-8. "
                    + "If the name on disk has another encoding, write ? for each such byte")
        }
        guard !hasNonASCIISet(line) else {
            throw CommandOutcome(
                .local,
                "\(place): brackets match only ASCII characters; write one pattern for each "
                    + "spelling, or \\[ for a literal [")
        }
        return text
    }

    /// A set matches one byte, so it never matches a character that has several.
    private static func hasNonASCIISet(_ line: [UInt8]) -> Bool {
        var rest = line[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\\") { rest = rest.dropFirst() }
            guard byte == UInt8(ascii: "["), let end = rest.firstIndex(of: UInt8(ascii: "]")) else {
                continue
            }
            if rest[..<end].contains(where: { $0 >= 0x80 }) { return true }
        }
        return false
    }
}
