/// Removes credentials from URLs in text that goes to a log, a trace or an error response.
package enum Redaction {
    package static let placeholder = "REDACTED"

    /// A query parameter is secret if any word of its name is one of these.
    private static let secretWords: Set<Substring> = [
        "apikey", "accesstoken", "auth", "authorization", "bearer", "key", "password", "secret",
        "token",
    ]

    /// Replaces `user:password` in URLs and the values of parameters such as `api-auth`.
    ///
    /// - Parameter text: A URL, a bare query string, or a message that contains URLs.
    package static func redact(_ text: String) -> String {
        let words = Array(text.utf8).split(
            separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
        let redacted = words.map { redactParameters(redactUserInfo($0)) }
        return String(decoding: Array(redacted.joined(separator: " ".utf8)), as: UTF8.self)
    }

    private static func redactUserInfo(_ word: ArraySlice<UInt8>) -> [UInt8] {
        var output: [UInt8] = []
        var rest = word
        while let byte = rest.popFirst() {
            output.append(byte)
            guard output.suffix(3).elementsEqual("://".utf8) else { continue }
            let authority = rest.prefix { $0 != UInt8(ascii: "/") }
            guard let at = authority.lastIndex(of: UInt8(ascii: "@")) else { continue }
            output += placeholder.utf8
            rest = rest[at...]
        }
        return output
    }

    private static func redactParameters(_ word: [UInt8]) -> [UInt8] {
        var output: [UInt8] = []
        var rest = word[...]
        var nameStart: Int? = 0
        while let byte = rest.popFirst() {
            output.append(byte)
            if "?&;".utf8.contains(byte) { nameStart = output.count }
            guard byte == UInt8(ascii: "="), let start = nameStart else { continue }
            nameStart = nil
            guard isSecret(output[start...].dropLast()) else { continue }
            output += placeholder.utf8
            rest = rest.drop { $0 != UInt8(ascii: "&") }
        }
        return output
    }

    private static func isSecret(_ name: ArraySlice<UInt8>) -> Bool {
        let decoded = PercentCoding.decode(name, plusIsSpace: true) ?? Array(name)
        let words = String(decoding: decoded, as: UTF8.self).lowercased()
            .split { $0 == "-" || $0 == "_" }
        return !secretWords.isDisjoint(with: words)
    }
}
