/// Where an import reads from, or a prefix that permits that.
///
/// Its description has neither credentials nor the query, which may be a signature.
package struct SourceURL: Equatable, Sendable, CustomStringConvertible {
    package enum Scheme: String, Sendable {
        case s3, http, https, file
    }

    /// Never quotes the URL.
    package struct Invalid: Error, Equatable, CodedError {
        package let reason: String

        package var errorCode: ErrorCode { .badParameter }
        package var description: String { "the source URL is invalid: \(reason)" }
    }

    package static let byteLimit = 8192
    private static let (slash, dot) = (UInt8(ascii: "/"), UInt8(ascii: "."))

    package let scheme: Scheme
    /// The bucket, or the lower-case host with its port unless that is the default. Empty for a file.
    package let authority: String
    /// The decoded names of the path. None is `.` or `..`.
    package private(set) var components: [[UInt8]] = []
    package private(set) var endsInSlash = false
    /// The decoded `user:password`.
    package private(set) var credentials: [UInt8]?
    /// As it was written, with dot segments resolved.
    private var path = ""
    private var query = ""

    package init(_ text: String) throws(Invalid) {
        guard text.utf8.count <= Self.byteLimit,
            text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F })
        else {
            throw Invalid(reason: "it has control characters or more than \(Self.byteLimit) bytes")
        }
        let name = text.utf8.prefix { $0 != UInt8(ascii: ":") }
        var rest = Array(text.utf8).dropFirst(name.count)
        guard let scheme = Scheme(rawValue: Self.text(name).lowercased()),
            rest.starts(with: "://".utf8)
        else { throw Invalid(reason: "it must begin with s3://, https://, http:// or file:///") }
        self.scheme = scheme
        rest = rest.dropFirst(3)
        let isWeb = scheme == .http || scheme == .https
        if isWeb {
            rest = rest.prefix { $0 != UInt8(ascii: "#") }
            query = Self.escaped(rest.drop { $0 != UInt8(ascii: "?") })
            rest = rest.prefix { $0 != UInt8(ascii: "?") }
        }
        var host = rest.prefix { $0 != Self.slash }
        rest = rest.dropFirst(host.count)
        if isWeb, let at = host.lastIndex(of: UInt8(ascii: "@")) {
            credentials = try Self.decoded(host[..<at])
            host = host[(at + 1)...]
        }
        authority = try Self.authority(Self.text(host), of: scheme)
        try readPath(rest)
    }

    /// Reads an entry of `import.sources` or of a token.
    package init(prefix text: String) throws(Invalid) {
        try self.init(text)
        guard credentials == nil, query.isEmpty else {
            throw Invalid(reason: "a prefix cannot have credentials or a query")
        }
    }

    package var isWeb: Bool { scheme == .http || scheme == .https }
    package var origin: String { "\(scheme.rawValue)://\(authority)" }
    package var description: String { origin + path }
    /// What a request is sent to.
    package var withQuery: String { origin + target }
    /// What the request line has.
    package var target: String { path + query }

    /// Whether `other` is this URL or below it.
    package func contains(_ other: SourceURL) -> Bool {
        origin == other.origin && other.components.starts(with: components)
    }

    /// The target of a redirect. Credentials apply only within their origin.
    package func following(_ location: String) throws(Invalid) -> SourceURL {
        // The header's parser has replaced a byte, so the request would be for another path.
        guard !location.unicodeScalars.contains("\u{FFFD}") else {
            throw Invalid(reason: "it has an unescaped byte that is not UTF-8")
        }
        let first = location.prefix { !"/?#".contains($0) }
        let directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "/"
        let absolute =
            if first.contains(":") {
                location
            } else if location.hasPrefix("//") {
                "\(scheme.rawValue):\(location)"
            } else if location.hasPrefix("/") {
                origin + location
            } else {
                first.isEmpty ? description + location : origin + directory + location
            }
        var target = try SourceURL(absolute)
        guard target.isWeb else { throw Invalid(reason: "a redirect must lead to an HTTP URL") }
        if target.origin == origin { target.credentials = target.credentials ?? credentials }
        return target
    }

    private mutating func readPath(_ bytes: ArraySlice<UInt8>) throws(Invalid) {
        var written: [ArraySlice<UInt8>] = []
        let segments = bytes.split(separator: Self.slash, omittingEmptySubsequences: false)
        for (index, segment) in segments.enumerated().dropFirst() {
            let name = scheme == .s3 ? Array(segment) : try Self.decoded(segment)
            let (isSelf, isParent) = (name == [Self.dot], name == [Self.dot, Self.dot])
            endsInSlash = name.isEmpty || isSelf || isParent
            if name.isEmpty, index == segments.count - 1 || scheme == .file { continue }
            if scheme == .s3, isSelf || isParent || name.isEmpty && components.isEmpty {
                throw Invalid(reason: "a key cannot begin with a slash, or have . or .. components")
            }
            if isParent { _ = (written.popLast(), components.popLast()) }
            if isSelf || isParent { continue }
            try check(name)
            written.append(segment)
            components.append(name)
        }
        let joined = written.flatMap { [Self.slash] + $0 }
        endsInSlash = endsInSlash || joined.isEmpty
        path = (isWeb ? Self.escaped(joined[...]) : Self.text(joined)) + (endsInSlash ? "/" : "")
    }

    /// Some servers decode a slash, or treat a backslash as one, before they resolve `..`.
    private func check(_ name: [UInt8]) throws(Invalid) {
        let hidesParent = name.split { "/\\;".utf8.contains($0) }.contains([Self.dot, Self.dot])
        if name.contains(0) || isWeb && hidesParent || scheme == .file && name.contains(Self.slash)
        {
            throw Invalid(reason: "its path has an encoded NUL, slash or .. within a name")
        }
    }

    private static func authority(_ text: String, of scheme: Scheme) throws(Invalid) -> String {
        func isName(_ name: some StringProtocol, also: String = "") -> Bool {
            name.contains { $0 != "." }
                && name.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || ("-._" + also).contains($0))
                }
        }
        switch scheme {
        case .file:
            guard text.isEmpty else {
                throw Invalid(reason: "write an absolute path, as in file:///mnt/share/")
            }
            return text
        case .s3:
            guard isName(text) else {
                throw Invalid(reason: "write a bucket without keys, as in s3://bucket/prefix/")
            }
            return text
        case .http, .https:
            let colon = text.last == "]" ? nil : text.lastIndex(of: ":")
            let host = text[..<(colon ?? text.endIndex)].lowercased()
            let standard: UInt16 = scheme == .http ? 80 : 443
            let port = colon.map { UInt16(text[$0...].dropFirst()) ?? 0 } ?? standard
            let isAddress = host.first == "[" && host.last == "]"
            guard port != 0,
                isAddress ? isName(host.dropFirst().dropLast(), also: ":") : isName(host)
            else { throw Invalid(reason: "its host or port is malformed") }
            return port == standard ? host : "\(host):\(port)"
        }
    }

    private static func decoded(_ bytes: ArraySlice<UInt8>) throws(Invalid) -> [UInt8] {
        guard let decoded = PercentCoding.decode(bytes, plusIsSpace: false) else {
            throw Invalid(reason: "a % is not followed by two hexadecimal digits; write it as %25")
        }
        return decoded
    }

    /// Encodes what a request line cannot have, and leaves existing escapes.
    private static func escaped(_ bytes: ArraySlice<UInt8>) -> String {
        var output: [UInt8] = []
        for byte in bytes {
            if byte == UInt8(ascii: " ") {
                output += "%20".utf8
            } else if byte > 0x7E || #""<>[\]^`{|}"#.utf8.contains(byte) {
                PercentCoding.appendQueryEscaped(CollectionOfOne(byte), to: &output)
            } else {
                output.append(byte)
            }
        }
        return text(output)
    }

    private static func text(_ bytes: some Collection<UInt8>) -> String {
        String(decoding: bytes, as: UTF8.self)
    }
}
