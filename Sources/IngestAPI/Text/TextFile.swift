/// Reads a text file as editors and shells save it: UTF-8, or the encoding that its byte order mark
/// names, with LF, CRLF or CR line endings.
package enum TextFile {
    package struct Line: Equatable, Sendable {
        /// The number that an editor shows, starting at 1.
        package let number: Int
        /// The content without surrounding whitespace.
        package let text: String
    }

    private static let lineFeed: UInt8 = 0x0A
    private static let carriageReturn: UInt8 = 0x0D
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// The text with LF line endings and no byte order mark.
    ///
    /// Invalid UTF-8 becomes U+FFFD, so a Latin-1 comment does not invalidate a file.
    package static func decode(_ bytes: [UInt8]) throws(TextFileError) -> String {
        String(decoding: try normalized(bytes), as: UTF8.self)
    }

    /// The lines that are not blank.
    package static func lines(_ bytes: [UInt8]) throws(TextFileError) -> [Line] {
        try normalized(bytes).split(separator: lineFeed, omittingEmptySubsequences: false)
            .enumerated()
            .map { Line(number: $0 + 1, text: trimmed(String(decoding: $1, as: UTF8.self))) }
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
        guard bytes.count >= 2 else { return bytes }
        let highByte: Int
        switch (bytes[0], bytes[1]) {
        case (0xFF, 0xFE): highByte = 1
        case (0xFE, 0xFF): highByte = 0
        default: return bytes
        }
        guard bytes.count.isMultiple(of: 2) else { throw .invalidUTF16 }
        let units = stride(from: 0, to: bytes.count, by: 2).map { (start: Int) -> UInt16 in
            let high = UInt16(bytes[start + highByte])
            let low = UInt16(bytes[start + 1 - highByte])
            return high << 8 | low
        }
        guard let text = String(validating: units, as: UTF16.self) else { throw .invalidUTF16 }
        return Array(text.utf8)
    }
}

/// Why a file is not text. Callers add its path.
package enum TextFileError: Error, Equatable, CustomStringConvertible {
    case notText(line: Int)
    case invalidUTF16

    package var description: String {
        switch self {
        case .notText(let line): "line \(line) contains a NUL byte; save the file as UTF-8 text"
        case .invalidUTF16: "the file is truncated or invalid UTF-16; save it as UTF-8 text"
        }
    }
}
