import IngestAPI

/// One page of `ListObjects`, `ListObjectsV2` or `ListObjectVersions`.
package struct ObjectListing: Sendable {
    package struct Object: Sendable {
        package let key: [UInt8]
        package let byteCount: Int
        package let etag: String
        package let modified: WallTime

        package init(key: [UInt8], byteCount: Int, etag: String, modified: WallTime) {
            self.key = key
            self.byteCount = byteCount
            self.etag = etag
            self.modified = modified
        }
    }

    package var objects: [Object] = []
    package var prefixes: [[UInt8]] = []
    /// The last key or prefix, if more follow.
    package var next: [UInt8]?

    package init() {}

    package func document(for request: S3Request, _ query: ListingQuery, owner: String) -> [UInt8] {
        let isVersions = query.operation == .listObjectVersions
        let showsOwner =
            query.operation != .listObjectsV2
            || request.head.parameter("fetch-owner")?.lossyText == "true"
        return XMLWriter.document(isVersions ? "ListVersionsResult" : "ListBucketResult") { xml in
            xml.add("Name", request.bucket)
            xml.add(query, prefixes: prefixes, isTruncated: next != nil)
            xml.add("MaxKeys", query.limit)
            addPosition(of: request, to: &xml)
            for object in objects {
                xml.group(isVersions ? "Version" : "Contents") {
                    $0.add("Key", key: object.key)
                    if isVersions {
                        $0.add("VersionId", "null")
                        $0.add("IsLatest", true)
                    }
                    $0.add("LastModified", object.modified.documentText)
                    $0.add(etag: object.etag)
                    $0.add("Size", object.byteCount)
                    $0.add("StorageClass", "STANDARD")
                    if showsOwner { $0.add(owner: owner) }
                }
            }
        }
    }

    private func addPosition(of request: S3Request, to xml: inout XMLWriter) {
        let head = request.head
        switch request.operation {
        case .listObjectsV2:
            xml.add("KeyCount", objects.count + prefixes.count)
            xml.add("ContinuationToken", head.parameter("continuation-token")?.lossyText)
            xml.add("NextContinuationToken", next.map(Base64.text))
            xml.add("StartAfter", key: head.parameter("start-after"))
        case .listObjectVersions:
            xml.add("KeyMarker", key: head.parameter("key-marker") ?? [])
            xml.add("VersionIdMarker", head.parameter("version-id-marker")?.lossyText ?? "")
            xml.add("NextKeyMarker", key: next)
            xml.add("NextVersionIdMarker", next.map { _ in "null" })
        default:
            xml.add("Marker", key: head.parameter("marker") ?? [])
            xml.add("NextMarker", key: next)
        }
    }
}

extension XMLWriter {
    /// The elements that all listings of a bucket have. Later keys use the query's encoding.
    package mutating func add(_ query: ListingQuery, prefixes: [[UInt8]], isTruncated: Bool) {
        // Some SDKs decode this element of `ListObjects` and others do not. Both are served by
        // encoding it only if it would otherwise change.
        let isPlain = query.prefix.allSatisfy {
            $0.isBlank || ((33..<127).contains($0) && !"%+".utf8.contains($0))
        }
        encodesKeys = query.encodesKeys && !(query.operation == .listObjects && isPlain)
        add("Prefix", key: query.prefix)
        encodesKeys = query.encodesKeys
        add("Delimiter", key: query.delimiter.isEmpty ? nil : query.delimiter)
        add("EncodingType", query.encodesKeys ? "url" : nil)
        add("IsTruncated", isTruncated)
        for prefix in prefixes { group("CommonPrefixes") { $0.add("Prefix", key: prefix) } }
    }

    package mutating func add(owner: String, as name: String = "Owner") {
        group(name) {
            $0.add("ID", owner)
            $0.add("DisplayName", owner)
        }
    }
}
