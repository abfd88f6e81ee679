import IngestAPI
import Pinset

/// The tokens of a file, which is read again when it changes: whoever is not in it any more is refused at once.
///
/// Each line has a token, what it is good for with commas between, when it ends, and how much may be stored with it;
/// all but the token may be left out.
struct AccessTokens: Sendable {
    private static let quotaPrefix = "quota="

    let file: WatchedFiles<[TokenRecord]>

    /// - Throws: `ConfigurationError` for a file that says something else.
    init(path: String) throws {
        file = try WatchedFiles("tokens", in: [path]) {
            try Self.parse($0[0], path: path)
        } salvage: {
            Self.tokens($0, stillListedIn: $1[0])
        }
    }

    /// An invalid file adds and changes no token, but deleting a line must always revoke its token.
    private static func tokens(_ previous: [TokenRecord], stillListedIn contents: [UInt8])
        -> [TokenRecord]
    {
        // `parse` has reported why the file is not text.
        let text = (try? TextFile.decode(contents)) ?? String(decoding: contents, as: UTF8.self)
        let words = text.split(whereSeparator: \.isNewline).compactMap {
            TextFile.trimmed(String($0)).split(whereSeparator: \.isWhitespace).first
        }
        let digests = Set(words.map { TokenRecord.digest(of: String($0)) })
        return previous.filter { digests.contains($0.digest) }
    }

    static func parse(_ contents: [UInt8], path: String) throws -> [TokenRecord] {
        let lines: [TextFile.Line]
        do throws(TextFileError) {
            lines = try TextFile.lines(contents)
        } catch {
            throw ConfigurationError.malformedFile(path: path, reason: "\(error)")
        }
        let tokens = try lines.compactMap { line -> TokenRecord? in
            var words = line.text.split(whereSeparator: \.isWhitespace).map(String.init)
            // A mis-decoded byte order mark in front of a comment must not turn it into a token.
            guard let text = words.first,
                text.utf8.first(where: { (0x21..<0x7F).contains($0) }) != UInt8(ascii: "#")
            else { return nil }
            var quota: String?
            if let start = words.dropFirst().firstIndex(where: { $0.hasPrefix(quotaPrefix) }) {
                quota = words[start...].joined(separator: " ")
                words.removeSubrange(start...)
            }
            let quotaByteCount = quota.flatMap {
                ByteSize.parse(String($0.dropFirst(quotaPrefix.count)))
            }
            let names =
                words.count > 1 ? words[1].split(separator: ",").map(String.init) : ["admin"]
            let scopes = names.compactMap(AccessScope.init)
            let end = words.count > 2 ? WallTime(words[2]) : nil
            guard text.utf8.count >= 16, scopes.count == names.count, words.count <= 3,
                words.count < 3 || end != nil, (quota == nil) == (quotaByteCount == nil)
            else {
                throw ConfigurationError.value(
                    .tokenFile, given: "\(path), line \(line.number)",
                    allowed: "a token of at least 16 characters, then optional scopes from "
                        + AccessScope.allCases.map(\.rawValue).joined(separator: ",")
                        + ", an expiry such as 2030-01-31T00:00:00Z, and a quota such as quota=500GiB"
                )
            }
            return TokenRecord(
                text, scopes: Set(scopes), end: end.map { LogTime($0) },
                quotaByteCount: quotaByteCount)
        }
        guard !tokens.isEmpty else {
            throw ConfigurationError.value(
                .tokenFile, given: path, allowed: "a file with a token of at least 16 characters")
        }
        return tokens
    }
}
