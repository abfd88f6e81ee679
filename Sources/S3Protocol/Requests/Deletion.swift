/// The document of a `DeleteObjects`.
package struct Deletion: Sendable {
    /// The limit of a path, because a listing can contain longer keys than a request line.
    private static let keyByteLimit = 32 << 10
    /// A deletion has a change for each ancestor of a key, so its size is the square of the depth.
    private static let squaredDepthLimit = 4_000_000

    package let objects: [(key: [UInt8], version: String?)]
    /// The response lists only failures.
    package let isQuiet: Bool

    package init(document: [UInt8]) throws(S3Error) {
        let root = try XMLTree(parsing: document, root: "Delete")
        isQuiet = root["Quiet"]?.lowercased() == "true"
        objects = try root.children(named: "Object").map { element throws(S3Error) in
            if let other = element.children.first(where: {
                !["Key", "VersionId"].contains($0.name)
            }) {
                throw S3Error(
                    .notImplemented, "'\(other.name.prefix(40))' is not supported in DeleteObjects")
            }
            guard let key = element.children(named: "Key").first?.content, !key.isEmpty else {
                throw S3Error(.malformedXML, "each Object needs a Key")
            }
            guard key.count <= Self.keyByteLimit else {
                throw S3Error(
                    .keyTooLong, "a key has \(key.count) bytes; the limit is \(Self.keyByteLimit)")
            }
            return (key, element["VersionId"])
        }
        guard (1...S3Limits.pageSize).contains(objects.count) else {
            throw S3Error(.malformedXML, "the document must list 1 to \(S3Limits.pageSize) objects")
        }
        let depths = objects.map { $0.key.count { $0 == UInt8(ascii: "/") } }
        guard depths.reduce(0, { $0 + $1 * $1 }) <= Self.squaredDepthLimit else {
            throw S3Error(
                .invalidRequest,
                "the keys are too deep for one request: the squares of their depths may total "
                    + "\(Self.squaredDepthLimit); delete fewer at a time")
        }
    }
}
