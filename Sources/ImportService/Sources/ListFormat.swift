import Foundation
import IngestAPI

/// Splits the lines of a list into a URL, a path and a SHA-256. It refuses what could mean two things.
struct ListFormat {
    struct Fields: Equatable {
        var url = ""
        var path = ""
        var sha256 = ""
    }

    private typealias Column = WritableKeyPath<Fields, String>

    /// Set by a header.
    private var columns: [Column]?
    /// Set by the header of a CSV file.
    private var csvSeparator: Character?
    private var isFirst = true

    func isComment(_ line: String) -> Bool {
        // A path in the first column may begin with #.
        let mayBePath = columns?.first == \.path && line.contains("://")
        return line.hasPrefix("#") && !mayBePath
    }

    /// - Returns: `nil` for a header, a comment or an empty row.
    mutating func read(_ line: String) throws -> Fields? {
        if isComment(line) || line.allSatisfy({ $0.isWhitespace || $0 == csvSeparator }) {
            return nil
        }
        // Spreadsheets write this before the header.
        if isFirst, ["sep=,", "sep=;"].contains(line) { return nil }
        if exchange(&isFirst, with: false), !line.contains("://"), try readHeader(line) {
            return nil
        }
        let values = try split(line)
        guard let columns else { return try Self.guess(values) }
        guard values.count <= columns.count else {
            throw Self.failure("it has more fields than the header; quote a field with a separator")
        }
        var fields = Fields()
        for (column, value) in zip(columns, values) { fields[keyPath: column] = value }
        return fields
    }

    private mutating func readHeader(_ line: String) throws -> Bool {
        csvSeparator = line.first { ",;".contains($0) }
        let named = try split(line).map { name -> Column? in
            switch name.lowercased().filter({ $0.isLetter || $0.isNumber }) {
            case "url", "urls", "uri", "link": \.url
            case "path", "name", "file", "filename": \.path
            case "sha256": \.sha256
            default: nil
            }
        }
        guard named.contains(\.url) else { return false }
        guard !named.contains(nil), Set(named).count == named.count else {
            throw Self.failure("a header can have only the columns url, path and sha256")
        }
        columns = named.compactMap(\.self)
        return true
    }

    /// Fields are separated by tabs or, in a line without any, by spaces. They may be quoted as in CSV.
    private func split(_ line: String) throws -> [String] {
        let separator: Character = csvSeparator ?? (line.contains("\t") ? "\t" : " ")
        var (rest, values) = (line[...], [String]())
        repeat {
            rest = rest.drop { $0 == " " }
            var value = ""
            if rest.first == "\"" {
                repeat {
                    let text = rest.dropFirst().prefix { $0 != "\"" }
                    guard text.endIndex < rest.endIndex else {
                        throw Self.failure("a quote is not closed")
                    }
                    rest = rest[text.endIndex...].dropFirst()
                    value += text + (rest.first == "\"" ? "\"" : "")
                } while rest.first == "\""
            }
            let plain = rest.prefix { $0 != separator }
            let text = plain.trimmingCharacters(in: .whitespaces)
            guard value.isEmpty || text.isEmpty else { throw Self.failure("text follows a quote") }
            values.append(value + text)
            rest = rest[plain.endIndex...]
        } while rest.popFirst() != nil
        return values
    }

    private static func guess(_ values: [String]) throws -> Fields {
        // The output of sha256sum.
        if values.count == 2, isDigest(values[0], length: 64) {
            return Fields(url: String(values[1].trimmingPrefix("*")), sha256: values[0])
        }
        guard values.count <= 3 else {
            throw failure("expected URL [PATH] [SHA-256]; use tabs or quotes if a field has spaces")
        }
        var fields = Fields(url: values[0])
        (fields.path, fields.sha256) = (
            values.dropFirst().first ?? "", values.dropFirst(2).first ?? ""
        )
        let isOwnName = fields.url.prefix { $0 != "?" }.hasSuffix("/" + fields.path)
        if values.count == 2, !isOwnName, sha256(in: fields.path) != nil {
            swap(&fields.path, &fields.sha256)
        }
        let mayBeOther = !isOwnName && fields.path != fields.sha256 && isAttribute(fields.path)
        if mayBeOther || fields.path.contains("://") || ["#", "'"].contains(fields.path.prefix(1)) {
            throw failure(
                "its second field may be a comment, a URL, a quoted name, a size, an option or a "
                    + "digest other than SHA-256; if it is a path, begin it with ./")
        }
        return fields
    }

    /// The digits in lower case, also after a label such as `sha256:`.
    static func sha256(in text: String) -> String? {
        let text = text.lowercased()
        let labels = ["", "sha256:", "sha256=", "sha-256:", "sha-256="]
        let digits = labels.filter(text.hasPrefix).map { String(text.dropFirst($0.count)) }
        return digits.first { isDigest($0, length: 64) }
    }

    /// Whether other programs write such a field after a URL: a size, a digest or an option.
    private static func isAttribute(_ text: String) -> Bool {
        let label = text.prefix { $0 != ":" && $0 != "=" }.lowercased().filter {
            $0 != "-" && $0 != "_"
        }
        let isBase64 = { (part: Substring) in
            [24, 28, 44, 88].contains(part.count) && part.hasSuffix("=")
                && part.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || "+/=".contains($0))
                }
        }
        return !text.isEmpty && text.allSatisfy { $0.isASCII && $0.isNumber }
            || [32, 40, 56, 64, 96, 128].contains { isDigest(text, length: $0) }
            || text.contains { $0 == ":" || $0 == "=" } && attributeLabels.contains(label)
            || isBase64(text[...])
            || text.hasPrefix("sha") && isBase64(text.drop { $0 != "-" }.dropFirst())
    }

    private static let attributeLabels: Set = [
        "md5", "sha1", "sha224", "sha256", "sha384", "sha512", "sha3256", "sha3512", "blake2b",
        "blake2s",
        "blake3", "crc32", "crc32c", "adler32", "xxh64", "xxh128", "etag", "checksum", "hash",
        "out",
    ]

    static func isDigest(_ text: String, length: Int) -> Bool {
        text.utf8.count == length && text.allSatisfy(\.isHexDigit)
    }

    private static func failure(_ reason: String) -> ImportFailure {
        ImportFailure(.badParameter, reason)
    }
}
