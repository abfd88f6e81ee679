import IngestAPI

/// The document of a `DeleteObjects`.
package struct Deletion: Sendable {
    package struct Target: Sendable {
        package let key: [UInt8]
        package let version: String?
        package let conditions: Conditions
    }

    /// A deletion has a change for each ancestor of a key, so its size is the square of the depth.
    private static let squaredDepthLimit = 4_000_000

    package let objects: [Target]
    /// The response lists only failures.
    package let isQuiet: Bool

    package init(document: [UInt8]) throws(S3Error) {
        let root = try XMLTree(parsing: document, root: "Delete")
        isQuiet = root["Quiet"]?.lowercased() == "true"
        objects = try root.children(named: "Object").map { element throws(S3Error) in
            if let other = element.children.first(where: {
                !["Key", "VersionId", "ETag"].contains($0.name)
            }) {
                throw S3Error(
                    .notImplemented, "'\(other.name.prefix(40))' is not supported in DeleteObjects")
            }
            guard let key = element.children(named: "Key").first?.content, !key.isEmpty else {
                throw S3Error(.malformedXML, "each Object needs a Key")
            }
            try S3Request.checkKey(byteCount: key.count, limit: S3Limits.pathByteCount)
            return Target(
                key: key, version: element["VersionId"],
                conditions: Conditions(etag: element["ETag"]))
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

extension Deletion.Target {
    /// The object of a `DeleteObject`.
    package init(_ request: S3Request) {
        self.init(key: request.key, version: nil, conditions: Conditions(request.head))
    }

    /// Why the object must not be deleted.
    ///
    /// - Parameter current: Matters only if there are conditions.
    package func failure(over current: (etag: String, modified: WallTime)?) -> S3Error? {
        do {
            try S3Request.checkVersion(version)
            try conditions.checkWrite(over: current)
            return nil
        } catch {
            return error
        }
    }
}
