import IngestAPI

/// The literal paths of a `--files-from` file.
struct PathList {
    struct Line: Equatable {
        let number: Int
        let text: [UInt8]
        /// The path as written, and as meant if an editor or spreadsheet has decorated it. Each is a
        /// list of names, which is empty for the top directory.
        let spellings: [[[UInt8]]]

        /// Such a line selects a file of that name if there is one, and is otherwise ignored.
        var mayBeComment: Bool { text.drop(while: PathList.isBlank).first == UInt8(ascii: "#") }
    }

    private static let slash = UInt8(ascii: "/")
    private static let quote = UInt8(ascii: "\"")

    let lines: [Line]

    init(_ file: TypedFile) throws {
        let isNULSeparated = Self.isNULSeparated(file.bytes)
        let texts = try (isNULSeparated ? file.bytes : file.decoded(TextFile.normalized))
            .split(
                separator: isNULSeparated ? 0 : UInt8(ascii: "\n"), omittingEmptySubsequences: false
            )
        lines = try texts.enumerated().compactMap { index, text in
            let meant = isNULSeparated ? Array(text) : Self.undecorated(text)
            if meant.isEmpty { return nil }
            var spellings = [Self.names(Array(text))]
            // A stray backslash or a decorated slash must not select everything.
            if meant[...] != text, meant.contains(where: { $0 != Self.slash }) {
                spellings.append(Self.names(meant))
            }
            let line = Line(number: index + 1, text: Array(text), spellings: spellings)
            guard line.mayBeComment || !spellings[0].contains(Array("..".utf8)) else {
                throw CommandOutcome(
                    .local,
                    "\(file.path), line \(line.number): a path cannot contain '..'; write it "
                        + "relative to the downloaded directory")
            }
            return line
        }
        guard !lines.isEmpty else { throw CommandOutcome(.local, "\(file.path) lists no path") }
    }

    /// Explains why a line that looks right may name no file.
    static func encodingHint(for text: [UInt8]) -> String {
        if text.allSatisfy({ $0 < 0x80 }) { return "" }
        guard String(validating: text, as: UTF8.self) != nil else {
            return "; the line is not UTF-8, so save the list in that encoding"
        }
        return "; check that the whole list has one encoding, and that its accents are composed as "
            + "in the stored name (Unicode NFC or NFD)"
    }

    /// Tells the output of `find -print0` from text that is UTF-16, wholly or in part.
    ///
    /// A split at its zeros would leave single characters, with line ends and separators among them.
    private static func isNULSeparated(_ bytes: [UInt8]) -> Bool {
        guard bytes.last == 0, bytes.first != 0, !bytes.starts(with: [0xFF, 0xFE]) else {
            return false
        }
        let names = bytes.split(separator: 0)
        let singles = names.filter { $0.count == 1 }.joined()
        // `find .` lists a period, but then no other single character.
        return singles.count < 2 && singles.first != UInt8(ascii: "\n")
            || !singles.contains(where: "\n\r/\\.".utf8.contains)
    }

    private static func names(_ path: [UInt8]) -> [[UInt8]] {
        path.split(separator: slash).map { Array($0) }.filter { $0 != [UInt8(ascii: ".")] }
    }

    /// Without surrounding whitespace, empty columns and quotes, and with `/` for Windows' `\`.
    private static func undecorated(_ line: ArraySlice<UInt8>) -> [UInt8] {
        var text =
            String(validating: line, as: UTF8.self).map { Array(TextFile.trimmed($0).utf8)[...] }
            ?? line.drop(while: isBlank)
        while let last = text.last, isBlank(last) || ",;".utf8.contains(last) { text.removeLast() }
        var path = Array(text)
        if text.count >= 2, text.first == quote, text.last == quote {
            path = Array(text.dropFirst().dropLast()).replacing([quote, quote], with: [quote])
        }
        return path.map { $0 == UInt8(ascii: "\\") ? slash : $0 }
    }

    private static func isBlank(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t")
    }
}
