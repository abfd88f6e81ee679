import FileImport
import IngestAPI

extension IgnoreRules {
    /// Adds the patterns of an ignore file.
    ///
    /// - Returns: Warnings about whitespace that .gitignore syntax treats as part of a name.
    mutating func add(file: TypedFile) throws -> [String] {
        var file = file
        // Common templates match macOS's "Icon\r" files with a CR that is not a line ending.
        for (pattern, replacement) in [("[\r]", "[[:cntrl:]]"), ("Icon\r\r", "Icon[[:cntrl:]]\r")] {
            file.bytes.replace(Array(pattern.utf8), with: Array(replacement.utf8))
        }
        let (space, tab) = (UInt8(ascii: " "), UInt8(ascii: "\t"))
        let lines = try file.decoded(TextFile.normalized)
            .split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        var warnings: [String] = []
        for (index, line) in lines.enumerated() {
            add(line: Array(line))
            guard let first = line.first(where: { $0 != space && $0 != tab }),
                first != UInt8(ascii: "#"),
                line.first != first || line.last(where: { $0 != space }) == tab
            else { continue }
            warnings.append(
                "\(file.path), line \(index + 1): leading whitespace and trailing tabs are part "
                    + "of the pattern, as in .gitignore; remove them unless the name contains them")
        }
        return warnings
    }
}
