import DatasetEditing
import IngestAPI
import NIOHTTP1
import S3Protocol

/// Reads one object, or all objects below a prefix, from an S3 service.
struct S3Source: SourceReader {
    private static let slash = UInt8(ascii: "/")
    private static let documentByteLimit = 16 << 20

    let url: SourceURL
    let bucket: S3Bucket
    /// The user knows that no ETag is an MD5.
    let hasOpaqueETags: Bool

    private var retries: SourceRetries { bucket.client.retries }

    func list(_ emit: (ListedItem) throws -> Void) async throws {
        let prefix = url.components.flatMap { $0 + [Self.slash] }
        let start = "list-type=2&encoding-type=url&prefix=" + Self.escaped(prefix)
        var refusal: SourceFault?
        if !url.endsInSlash, let object = try await examineObject(&refusal) {
            let isMarker = object.byteCount == 0 ? try await hasKeys(start) : false
            if !isMarker { return try emit(.object(object)) }
        }
        var (query, tokens) = (start, Set<Int>())
        while true {
            let page = try await retries.run { try await loadPage(query) }
            let isEncoded = page["EncodingType"] == "url"
            for entry in page.children(named: "Contents") {
                refusal = nil
                try emit(Self.item(entry, below: prefix, isEncoded: isEncoded))
            }
            if page["IsTruncated"] == "false" {
                // It is no prefix, so it is an object that cannot be read.
                if let refusal { throw refusal }
                return
            }
            guard let next = page["NextContinuationToken"], !next.isEmpty else {
                throw SourceFault(
                    .permanent, "the listing ends early, without a continuation token")
            }
            guard tokens.insert(next.hashValue).inserted else {
                throw SourceFault(.permanent, "the listing repeats a continuation token")
            }
            query = start + "&continuation-token=\(Self.escaped(next.utf8))"
        }
    }

    func open(_ object: SourceObject, range: Range<Int>?, of known: ObjectContent?) async throws
        -> OpenedObject
    {
        let key = key(of: object)
        let response = try await bucket.send(
            .GET, key: key, headers: SourceClient.headers(range: range, version: known?.version))
        var opened = try response.opened(isRange: range != nil)
        let etag = etag(in: response.headers)
        opened.content.md5 = Self.md5(inETag: etag)
        opened.loadAttributes = { [headers = response.headers] in
            try await loadAttributes(of: key, headers, etag: etag)
        }
        return opened
    }

    /// Clients take an ETag of 32 hexadecimal digits for the MD5 of the content.
    static func md5(inETag etag: String?) -> String? {
        etag.flatMap { ListFormat.isDigest($0, length: 32) ? $0.lowercased() : nil }
    }

    /// `nil` if it only looks like an MD5, as Amazon documents for these kinds of objects.
    private func etag(in headers: HTTPHeaders) -> String? {
        let etag = headers.first(name: "ETag")?.filter { $0 != "\"" }
        let isOpaque =
            hasOpaqueETags
            || headers.first(name: "x-amz-server-side-encryption")?.hasPrefix("aws:kms") == true
            || headers.contains(name: "x-amz-server-side-encryption-customer-algorithm")
            || headers.first(name: "x-amz-storage-class") == "EXPRESS_ONEZONE"
        return isOpaque && Self.md5(inETag: etag) != nil || etag?.hasPrefix("W/") == true
            ? nil : etag
    }

    /// The content is stored even if its metadata or tags cannot be.
    private func loadAttributes(of key: [UInt8], _ headers: HTTPHeaders, etag: String?)
        async throws -> OpenedObject.Attributes
    {
        func read(_ fields: [(name: String, value: String)]) throws -> ObjectAttributes {
            try ObjectAttributes(of: RequestHead(method: "PUT", target: "/", headers: fields))
        }
        var (attributes, losses) = (ObjectAttributes(), [String]())
        do {
            attributes = try read(Array(headers))
        } catch let error as S3Error {
            let standard = headers.filter {
                ObjectAttributes.storedHeaders.contains($0.name.lowercased())
            }
            // These may be the cause too, and the warning covers them.
            attributes = (try? read(standard)) ?? attributes
            losses.append("its metadata (\(error.message))")
        }
        attributes.etag = etag
        do {
            if headers.first(name: "x-amz-tagging-count") ?? "0" != "0" {
                let document = try await retries.run {
                    try await bucket.send(.GET, key: key, query: "tagging=")
                        .collect(upTo: Self.documentByteLimit)
                }
                try await checkIsUnchanged(key, since: headers)
                attributes.tags = try TagSet(document: document, limit: S3Limits.objectTagCount)
            }
        } catch let error as S3Error {
            losses.append("its tags (\(error.message))")
        } catch let fault as SourceFault where !fault.isOutage && fault.kind != .changed {
            losses.append("its tags (\(fault))")
        }
        let warning = "it was stored without " + losses.joined(separator: " and ")
        return (AttributeMerge.recordingSource(attributes.stored), losses.isEmpty ? nil : warning)
    }

    /// A request for tags takes no condition, so they may be those of a newer object.
    private func checkIsUnchanged(_ key: [UInt8], since first: HTTPHeaders) async throws {
        func request(_ range: Range<Int>?) async throws -> SourceResponse {
            try await retries.run {
                let response = try await bucket.send(
                    .GET, key: key, headers: SourceClient.headers(range: range, version: nil))
                // A connection is reused only after its response has been read.
                if response.content.byteCount == 1 { _ = try await response.collect(upTo: 1) }
                return response
            }
        }
        let current: SourceResponse
        do {
            current = try await request(0..<1)
        } catch let fault as SourceFault where !fault.isOutage {
            // The object is empty, or the server has no ranges.
            current = try await request(nil)
        }
        guard ["ETag", "Last-Modified"].allSatisfy({ current.headers[$0] == first[$0] }) else {
            throw SourceFault.changed
        }
    }

    private func key(of object: SourceObject) -> [UInt8] {
        Array(
            (url.components + (object.name.isEmpty ? [] : [object.name]))
                .joined(separator: [Self.slash]))
    }

    /// `nil` if the source is no object, and so may be a prefix.
    private func examineObject(_ refusal: inout SourceFault?) async throws -> SourceObject? {
        var object = SourceObject(name: [])
        for range in [nil, 0..<1] {
            do {
                let response = try await retries.run { [key = key(of: object)] in
                    try await bucket.send(
                        range == nil ? .HEAD : .GET, key: key,
                        headers: SourceClient.headers(range: range, version: nil))
                }
                let content = try response.opened(isRange: range != nil).content
                (object.byteCount, object.version) = (content.byteCount, content.version)
                (object.revision, object.acceptsRanges) = (
                    response.headers.first(name: "Last-Modified"), content.isStrong
                )
                object.isProven = content.isStrong || response.strongDate != nil
                return object
            } catch let fault as SourceFault where !fault.isOutage {
                // The listing reports a missing bucket or permission with its reason.
                refusal = fault.status == 403 ? fault : nil
                if fault.status == 404 { break }
            }
        }
        return nil
    }

    /// Some programs mark a directory with an empty object. One that cannot be listed is a file.
    private func hasKeys(_ query: String) async throws -> Bool {
        do {
            let page = try await retries.run { try await loadPage(query + "&max-keys=1") }
            return !page.children(named: "Contents").isEmpty || page["IsTruncated"] == "true"
        } catch let fault as SourceFault where fault.status == 403 {
            return false
        }
    }

    private func loadPage(_ query: String) async throws -> XMLTree {
        let bytes = try await bucket.send(.GET, key: [], query: query)
            .collect(upTo: Self.documentByteLimit)
        do throws(S3Error) {
            return try XMLTree(parsing: bytes, root: "ListBucketResult")
        } catch {
            throw SourceFault(.temporary, "the response is no listing: \(error.message)")
        }
    }

    private static func item(_ entry: XMLTree, below prefix: [UInt8], isEncoded: Bool) throws
        -> ListedItem
    {
        let text = entry.children(named: "Key").first?.content ?? []
        guard let key = isEncoded ? PercentCoding.decode(text, plusIsSpace: true) : text,
            !key.isEmpty, key.starts(with: prefix),
            let byteCount = entry["Size"].flatMap(SourceResponse.count)
        else { throw SourceFault(.permanent, "the listing has an entry with a wrong key or size") }
        var name = Array(key.dropFirst(prefix.count))
        guard key.last == slash else {
            let etag = entry["ETag"].map { $0.hasSuffix("\"") ? $0 : "\"\($0)\"" }
            return .object(
                SourceObject(
                    name: name, byteCount: byteCount, version: etag,
                    revision: entry["LastModified"], acceptsRanges: etag?.hasPrefix("\"") == true))
        }
        guard byteCount == 0 else {
            return .failure(
                name: name, reason: "its key ends in a slash, but it has content",
                hidesOthers: false)
        }
        if name.count > 1 { name.removeLast() }
        return .object(SourceObject(name: name, kind: .directory))
    }

    private static func escaped(_ bytes: some Sequence<UInt8>) -> String {
        URIText.encode(bytes, keepingSlashes: false)
    }
}
