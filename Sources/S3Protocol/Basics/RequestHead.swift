/// The parts of an HTTP request that precede its body.
package struct RequestHead: Sendable {
    package struct Parameter: Equatable, Sendable {
        package let name: String
        package let value: [UInt8]
    }

    package let method: String
    /// As it was sent.
    let encodedPath: String
    /// Decoded, with its leading slash. Keys need not be text.
    package let path: [UInt8]
    package let parameters: [Parameter]
    /// The values of each lower-case name, joined by commas.
    package let headers: [String: String]

    /// - Parameter headers: Including `Host`.
    package init(method: String, target: String, headers: [(name: String, value: String)])
        throws(S3Error)
    {
        let (encodedPath, query) = target.halves(at: "?") ?? (target, "")
        guard encodedPath.utf8.first == UInt8(ascii: "/") else {
            throw S3Error(.invalidURI, "the request target does not begin with '/'")
        }
        self.method = method
        self.encodedPath = encodedPath
        path = try URIText.decode(encodedPath.utf8, plusIsSpace: false)
        parameters = try query.fields(separatedBy: "&").map { pair throws(S3Error) in
            let (name, value) = pair.halves(at: "=") ?? (pair, "")
            return Parameter(
                name: try URIText.decode(name.utf8, plusIsSpace: true).lossyText,
                value: try URIText.decode(value.utf8, plusIsSpace: true))
        }
        self.headers = Dictionary(
            headers.map { ($0.name.lowercased(), $0.value.utf8.trimmed.lossyText) },
            uniquingKeysWith: { "\($0),\($1)" })
    }

    package func parameter(_ name: String) -> [UInt8]? {
        parameters.first { $0.name == name }?.value
    }

    /// The standard headers that a presigned URL may carry in its query.
    static let linkHeaders = ["content-md5", "content-type"]

    /// A header. Presigned URLs may carry `linkHeaders` and `x-amz-` headers in their query.
    package subscript(name: String) -> String? {
        if let value = headers[name] { return value }
        guard name.hasPrefix("x-amz-") || Self.linkHeaders.contains(name) else { return nil }
        return parameters.first { $0.name.lowercased() == name }?.value.lossyText
    }

    /// The `x-amz-` headers, including those in the query.
    var amazonFields: [String: String] {
        let inQuery = parameters.map { ($0.name.lowercased(), $0.value.lossyText) }
        return headers.merging(inQuery) { first, _ in first }.filter { $0.key.hasPrefix("x-amz-") }
    }

    /// - Returns: `nil` if the parameter is absent.
    package func number(_ name: String) throws(S3Error) -> Int? {
        guard let text = parameter(name)?.lossyText else { return nil }
        guard let number = text.naturalNumber else {
            throw S3Error(
                .invalidArgument, "\(name) must be a non-negative integer, not '\(text.prefix(40))'"
            )
        }
        return number
    }
}
