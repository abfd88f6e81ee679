import IngestAPI
import Pinset

/// The tokens of a file, which is read again when it changes: whoever is not in it any more is refused at once.
///
/// Each line has a token, followed by its scopes, an expiry and options such as `owner=`. Without
/// scopes, the file's only token is an admin token, and one of several grants nothing.
struct AccessTokens: Sendable {
    struct Listing: Sendable {
        var tokens: [TokenRecord] = []
        /// The numbers of the lines that grant nothing. Their tokens stay listed, so that their
        /// uploads are not aborted before the operator has added the scopes.
        var linesWithoutScopes: [Int] = []
    }

    private static let ownerNameByteLimit = 255

    let file: WatchedFiles<Listing>

    /// - Throws: `ConfigurationError` for a file that says something else.
    init(path: String) throws {
        file = try WatchedFiles("tokens", in: [path]) {
            try Self.parse($0[0], path: path)
        } salvage: {
            Listing(tokens: Self.tokens($0.tokens, stillListedIn: $1[0]))
        } warnings: {
            Self.warnings(about: $0)
        }
    }

    static func warnings(about listing: Listing) -> [String] {
        listing.linesWithoutScopes.map {
            "line \($0) has no scopes, so its token grants nothing; add scopes such as read,ingest "
                + "or admin"
        } + patternWarnings(about: listing.tokens)
    }

    private static func patternWarnings(about tokens: [TokenRecord]) -> [String] {
        tokens.flatMap { token in
            [("dataset=", token.datasets), ("read-dataset=", token.readDatasets)].flatMap {
                option, patterns in
                patterns.compactMap { TokenParameters.warning(forPattern: $0.text, option: option) }
            }
            .map { "token \(token.id): \($0)" }
        }
    }

    /// An invalid file adds and changes no token, but deleting a line must always revoke its token.
    private static func tokens(_ previous: [TokenRecord], stillListedIn contents: [UInt8])
        -> [TokenRecord]
    {
        // `parse` has reported why the file is not text. Its ASCII bytes still spell the tokens.
        let text =
            (try? TextFile.decode(contents, comments: .foundByParser))
            ?? String(decoding: contents.filter { (1..<0x80).contains($0) }, as: UTF8.self)
        let words = text.split(whereSeparator: \.isNewline).compactMap {
            TextFile.trimmed(String($0)).split(whereSeparator: \.isWhitespace).first
        }
        let digests = Set(words.map { TokenRecord.digest(of: String($0)) })
        return previous.filter { digests.contains($0.digest) }
    }

    static func parse(_ contents: [UInt8], path: String) throws -> Listing {
        let lines: [TextFile.Line]
        do throws(TextFileError) {
            lines = try TextFile.lines(contents, comments: .hashLines)
        } catch {
            throw ConfigurationError.malformedFile(path: path, reason: "\(error)")
        }
        var listing = Listing()
        for line in lines {
            let words = line.text.split(whereSeparator: \.isWhitespace).map(String.init)
            // A mis-decoded byte order mark in front of a comment must not turn it into a token.
            guard let text = words.first, !TextFile.Comments.hashLines.include(line.text.utf8)
            else { continue }
            do throws(LineError) {
                let token = try Self.token(text, options: Array(words.dropFirst()))
                try checkQuota(of: token, against: listing.tokens)
                listing.tokens.append(token)
                if token.scopes.isEmpty { listing.linesWithoutScopes.append(line.number) }
            } catch {
                throw ConfigurationError.value(
                    .tokenFile, given: "\(path), line \(line.number)", allowed: error.expected)
            }
        }
        guard !listing.tokens.isEmpty else {
            throw ConfigurationError.value(
                .tokenFile, given: path, allowed: "a file with a token of at least 16 characters")
        }
        if listing.tokens.count == 1, listing.tokens[0].scopes.isEmpty {
            listing.tokens[0].scopes = [.admin]
            listing.linesWithoutScopes = []
        }
        return listing
    }

    /// Never quotes the line, which contains a secret.
    private struct LineError: Error {
        let expected: String
    }

    private static func token(_ text: String, options: [String]) throws(LineError) -> TokenRecord {
        var words = options
        let owners = take("owner=", from: &words)
        let patterns = take("dataset=", from: &words)
        let readPatterns = take("read-dataset=", from: &words)
        let sources = take("source=", from: &words)
        var quota: String?
        // The unit may be a word of its own.
        if let start = words.firstIndex(where: { $0.hasPrefix("quota=") }) {
            quota = String(words[start...].joined(separator: " ").dropFirst("quota=".count))
            words.removeSubrange(start...)
        }
        let quotaByteCount = quota.flatMap { ByteSize.parse($0) }
        let names = words.first?.split(separator: ",").map(String.init) ?? []
        let scopes = names.compactMap(AccessScope.init)
        let end = words.count > 1 ? WallTime(words[1]) : nil
        guard text.utf8.count >= 16, scopes.count == names.count, names.isEmpty == words.isEmpty,
            words.count <= 2,
            words.count < 2 || end != nil, (quota == nil) == (quotaByteCount == nil)
        else {
            throw LineError(
                expected: "a token of at least 16 characters, then optional scopes from "
                    + AccessScope.allCases.map(\.rawValue).joined(separator: ",")
                    + ", an expiry such as 2030-01-31T00:00:00Z, owner=NAME, dataset=PATTERN, "
                    + "read-dataset=PATTERN, and a quota such as quota=500GiB")
        }
        guard owners.isEmpty || !words.isEmpty else {
            throw LineError(expected: "scopes such as read,ingest for a token with owner=")
        }
        guard owners.count <= 1,
            owners.allSatisfy({ (1...ownerNameByteLimit).contains($0.utf8.count) })
        else {
            throw LineError(expected: "one owner=NAME of 1 to \(ownerNameByteLimit) bytes")
        }
        var token = TokenRecord(
            text, name: owners.first ?? "", scopes: Set(scopes), end: end.map { LogTime($0) },
            quotaByteCount: quotaByteCount)
        token.datasets = patterns.map(NamePattern.init)
        token.readDatasets = readPatterns.map(NamePattern.init)
        do {
            token.sources = try TokenParameters.sources(sources, scopes: names)
        } catch {
            throw LineError(
                expected: "the scope import together with source=PREFIX, e.g. source=s3://bucket/")
        }
        try checkRestriction(of: token)
        return token
    }

    private static func take(_ prefix: String, from words: inout [String]) -> [String] {
        defer { words.removeAll { $0.hasPrefix(prefix) } }
        return words.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }

    private static func checkRestriction(of token: TokenRecord) throws(LineError) {
        guard token.readDatasets.isEmpty || token.scopes.contains(.read) else {
            throw LineError(expected: "the scope read for a token with read-dataset=")
        }
        guard !token.isRestricted || !token.isAdmin && !token.scopes.isEmpty else {
            throw LineError(expected: "scopes other than admin for a token with dataset=")
        }
        let sizes = token.patterns.map(\.text.utf8.count)
        guard !sizes.contains(0), sizes.reduce(sizes.count, +) <= NamePattern.byteLimit else {
            throw LineError(
                expected: "a pattern after each dataset=, and at most \(NamePattern.byteLimit) "
                    + "bytes of patterns")
        }
    }

    /// Otherwise deleting one line could lift the quota of the owner's other tokens.
    private static func checkQuota(of token: TokenRecord, against earlier: [TokenRecord])
        throws(LineError)
    {
        guard !token.name.isEmpty, let first = earlier.first(where: { $0.name == token.name }),
            first.quotaByteCount != token.quotaByteCount
        else { return }
        throw LineError(expected: "the same quota on all lines that have the same owner=")
    }
}
