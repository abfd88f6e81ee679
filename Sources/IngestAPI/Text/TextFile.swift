import FoundationEssentials

/// Reads a text file as editors and shells save it: UTF-8, or the encoding that its byte order mark
/// names, with LF, CRLF or CR line endings.
package enum TextFile {
    package struct Line: Equatable, Sendable {
        /// The number that an editor shows, starting at 1.
        package let number: Int
        /// The content without surrounding whitespace.
        package let text: String
    }

    /// Where a format has comments. Only they may contain invalid UTF-8, which becomes U+FFFD.
    package enum Comments: Sendable {
        case none
        /// Lines whose first visible ASCII character is one of these.
        case lines(startingWith: String)
        /// The format's parser finds them, and refuses a replaced character elsewhere, as in PEM.
        case foundByParser

        package static let hashLines = Comments.lines(startingWith: "#")

        package func include(_ line: some Sequence<UInt8>) -> Bool {
            switch self {
            case .none: return false
            case .lines(let marks):
                guard let first = line.first(where: { (0x21..<0x7F).contains($0) }) else {
                    return false
                }
                return marks.utf8.contains(first)
            case .foundByParser: return true
            }
        }
    }

    private static let lineFeed: UInt8 = 0x0A
    private static let carriageReturn: UInt8 = 0x0D
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// The text with LF line endings and no byte order mark.
    package static func decode(_ bytes: [UInt8], comments: Comments = .none) throws(TextFileError)
        -> String
    {
        let text = try normalized(bytes)
        try checkIsUTF8(text, comments: comments)
        return String(decoding: text, as: UTF8.self)
    }

    /// - Parameter text: The result of `normalized`.
    package static func checkIsUTF8(_ text: [UInt8], comments: Comments) throws(TextFileError) {
        let invalid = text.split(separator: lineFeed, omittingEmptySubsequences: false).firstIndex {
            !comments.include($0) && String(validating: $0, as: UTF8.self) == nil
        }
        if let invalid { throw .invalidUTF8(line: invalid + 1) }
    }

    /// The lines that are not blank, including comments.
    package static func lines(_ bytes: [UInt8], comments: Comments = .none) throws(TextFileError)
        -> [Line]
    {
        try decode(bytes, comments: comments).utf8
            .split(separator: lineFeed, omittingEmptySubsequences: false)
            .enumerated()
            .map { Line(number: $0 + 1, text: trimmed(String(Substring($1)))) }
            .filter { !$0.text.isEmpty }
    }

    /// Like `decode`, but preserves invalid UTF-8, which may be part of a file name.
    package static func normalized(_ bytes: [UInt8]) throws(TextFileError) -> [UInt8] {
        var result: [UInt8] = []
        var lineStart = 0
        var previous: UInt8 = 0
        for byte in try transcoded(bytes) {
            defer { previous = byte }
            switch byte {
            case 0: throw .notText(line: result.count { $0 == lineFeed } + 1)
            case lineFeed where previous == carriageReturn: continue
            case lineFeed, carriageReturn:
                result.append(lineFeed)
                lineStart = result.count
            default:
                result.append(byte)
                // Concatenated files have a mark at the start of each part.
                if byte == byteOrderMark.last, result[lineStart...] == byteOrderMark[...] {
                    result.removeLast(byteOrderMark.count)
                }
            }
        }
        return result
    }

    /// The text without surrounding whitespace, including zero-width spaces from copy and paste.
    package static func trimmed(_ text: String) -> String {
        func isBlank(_ character: Character) -> Bool {
            character.isWhitespace || character == "\u{200B}" || character == "\u{FEFF}"
        }
        var rest = text.drop(while: isBlank)
        while let last = rest.last, isBlank(last) { rest.removeLast() }
        return String(rest)
    }

    private static func transcoded(_ bytes: [UInt8]) throws(TextFileError) -> [UInt8] {
        guard bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) else {
            return bytes
        }
        guard !hasAppendedBytes(utf16: bytes), let text = String(bytes: bytes, encoding: .utf16)
        else { throw .invalidUTF16 }
        return Array(text.utf8)
    }

    /// Whether a command such as `echo >>` has appended a line of single bytes. With an even length,
    /// that line is valid UTF-16 for other characters, and only its one-byte line feed shows it.
    private static func hasAppendedBytes(utf16 bytes: [UInt8]) -> Bool {
        guard bytes.count.isMultiple(of: 2) else { return true }
        if bytes.last == lineFeed, bytes[bytes.count - 2] != 0 { return true }
        return stride(from: 5, to: bytes.count, by: 2).contains { (end: Int) in
            guard bytes[end] == lineFeed else { return false }
            return bytes[..<end].suffix(3).allSatisfy { $0 >= 0x20 || $0 == carriageReturn }
        }
    }
}

/// Why a file is not text. Callers add its path.
package enum TextFileError: Error, Equatable, CustomStringConvertible {
    case notText(line: Int)
    case invalidUTF8(line: Int)
    case invalidUTF16

    package var description: String {
        switch self {
        case .notText(let line): "line \(line) contains a NUL byte; save the file as UTF-8 text"
        case .invalidUTF8(let line): "line \(line) is not valid UTF-8; save the file as UTF-8 text"
        case .invalidUTF16:
            "the file begins as UTF-16, but is truncated or has lines in another encoding; save it "
                + "as UTF-8 text, and check its last lines"
        }
    }
}
