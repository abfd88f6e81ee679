import IngestAPI
import S3Protocol

/// A request's path and query, taken apart. Path components are bytes: file names need not be text.
package struct RequestTarget: Sendable {
    /// Decoded components between the slashes, empty ones left out.
    package let path: [[UInt8]]
    /// What follows the question mark, still encoded.
    let query: String

    package enum Malformation: CodedError {
        case noLeadingSlash
        case tooLong(byteCount: Int)
        case percentEncoding
        case nul
        case dotComponent

        package var errorCode: ErrorCode { .badRequest }

        package var description: String {
            switch self {
            case .noLeadingSlash: "the request target does not begin with '/'"
            case .tooLong(let count):
                "the request target has \(count) bytes; the limit is \(RequestTarget.byteCountLimit)"
            case .percentEncoding:
                "a '%' in the path is not followed by two hexadecimal digits; write a literal '%' as %25"
            case .nul: "the path contains a NUL byte"
            case .dotComponent:
                "the path contains a '.' or '..' component; normalize it first"
            }
        }
    }

    static let byteCountLimit = 64 << 10

    package init(_ target: String) throws(Malformation) {
        let bytes = Array(target.utf8)
        guard bytes.count <= Self.byteCountLimit else { throw .tooLong(byteCount: bytes.count) }
        guard bytes.first == UInt8(ascii: "/") else { throw .noLeadingSlash }
        let queryStart = bytes.firstIndex(of: UInt8(ascii: "?")) ?? bytes.endIndex
        var path: [[UInt8]] = []
        for part in bytes[..<queryStart].split(separator: UInt8(ascii: "/")) {
            let component = try Self.decode(part)
            if component.contains(0) { throw .nul }
            if component == [46] || component == [46, 46] { throw .dotComponent }
            path.append(component)
        }
        self.path = path
        query = String(decoding: bytes[queryStart...].dropFirst(), as: UTF8.self)
    }

    private init(path: [[UInt8]], query: String) {
        self.path = path
        self.query = query
    }

    /// The same without the first components.
    func dropping(_ count: Int) -> RequestTarget {
        RequestTarget(path: Array(path.dropFirst(count)), query: query)
    }

    package func withQuery(_ items: [QueryItem]) -> RequestTarget {
        RequestTarget(path: path, query: QueryString.encode(items))
    }

    /// The same with another parameter.
    func adding(_ name: String, _ value: String) -> RequestTarget {
        RequestTarget(path: path, query: (query.isEmpty ? "" : query + "&") + "\(name)=\(value)")
    }

    /// Turns `/add/NAME?path=a%2Fb` into `/add/NAME/a/b`. Clients that are generated from the API
    /// description escape every slash in a parameter, so they cannot write the latter.
    ///
    /// - Returns: `nil` without that parameter, or if the path ends in a slash.
    static func expandingPathParameter(in target: String) throws(Malformation) -> String? {
        let (name, start) = ("path=", target.prefix { $0 != "?" })
        var items = target[start.endIndex...].dropFirst().split(separator: "&")
        guard !start.hasSuffix("/"), let index = items.firstIndex(where: { $0.hasPrefix(name) })
        else { return nil }
        let value = items.remove(at: index).utf8.dropFirst(name.utf8.count)
        guard let path = PercentCoding.decode(value, plusIsSpace: true) else {
            throw .percentEncoding
        }
        let query = items.isEmpty ? "" : "?" + items.joined(separator: "&")
        return "\(start)/\(URIText.encode(path, keepingSlashes: true))\(query)"
    }

    private static func decode(_ bytes: ArraySlice<UInt8>) throws(Malformation) -> [UInt8] {
        guard let decoded = PercentCoding.decode(bytes, plusIsSpace: false) else {
            throw .percentEncoding
        }
        return decoded
    }
}
