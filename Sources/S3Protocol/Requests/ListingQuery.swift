/// The parameters of a listing of objects or multipart uploads.
package struct ListingQuery: Sendable {
    package let operation: S3Operation
    package let prefix: [UInt8]
    /// Empty for none.
    package let delimiter: [UInt8]
    /// Only greater keys are listed.
    package let after: [UInt8]
    package let limit: Int
    package let encodesKeys: Bool

    package init(_ request: S3Request) throws(S3Error) {
        let head = request.head
        operation = request.operation
        prefix = head.parameter("prefix") ?? []
        delimiter = head.parameter("delimiter") ?? []
        let count = try head.number(operation == .listMultipartUploads ? "max-uploads" : "max-keys")
        limit = min(count ?? .max, S3Limits.pageSize)
        let encoding = head.parameter("encoding-type")?.lossyText ?? ""
        guard ["", "url"].contains(encoding) else {
            throw S3Error(.invalidArgument, "encoding-type must be url")
        }
        encodesKeys = !encoding.isEmpty
        if let token = head.parameter("continuation-token"), !token.isEmpty {
            guard let key = Base64.bytes(token.lossyText) else {
                throw S3Error(.invalidArgument, "the continuation token is not one of this service")
            }
            after = key
        } else {
            after = ["marker", "start-after", "key-marker"].compactMap(head.parameter).first ?? []
        }
    }

    /// The common prefix that stands for a key which begins with `prefix`, if it has one.
    package func commonPrefix(of key: [UInt8]) -> [UInt8]? {
        guard !delimiter.isEmpty, key.starts(with: prefix) else { return nil }
        return key.dropFirst(prefix.count).firstRange(of: delimiter).map {
            Array(key[..<$0.upperBound])
        }
    }
}
