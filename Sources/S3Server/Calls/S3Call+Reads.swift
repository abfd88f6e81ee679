import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import NIOCore
import S3Protocol
import ShardReading

extension S3Call {
    /// `GetObject` and `HeadObject`.
    func getObject() async throws -> Response {
        try await store.read(bucket()) { view in
            let object = try await view.object(at: request.key)
            var response = Response(status: .ok, headers: [.lastModified: object.modified.httpDate])
            response.set(etag: object.etag, checksum: nil)
            guard try Conditions(head).allowRead(etag: object.etag, modified: object.modified)
            else {
                // RFC 9110, 15.4.5.
                for name in ["cache-control", "expires"] {
                    response[name] = header(name, of: object)
                }
                response.status = .notModified
                return response
            }
            describe(object, in: &response)
            guard let range = try select(from: object, in: &response) else {
                let message = "the range is outside the object's \(object.byteCount) bytes"
                response = .xml(
                    S3Error(.invalidRange, message).document(requestID: id), status: 416)
                response.headers[.contentRange] = "bytes */\(object.byteCount)"
                return response
            }
            if request.operation == .headObject {
                let digests =
                    usesDigests ? try await store.digestHeaders(of: object, in: view) : [:]
                for (name, value) in digests { response[name] = value }
                response.body = ResponseBody(contentLength: range.count) {
                    try await $0.finish(nil)
                }
            } else if let file = object.file, object.literal == nil {
                response.body = try await body(ofFile: file.cid, in: view, range: range)
            } else {
                response.body = ResponseBody(
                    byteBuffer: ByteBuffer(bytes: (object.literal ?? [])[range]))
            }
            return response
        }
    }

    func getObjectAttributes() async throws -> Response {
        let object = try await object()
        let wanted = (head["x-amz-object-attributes"] ?? "").split { ", ".contains($0) }
        guard !wanted.isEmpty else {
            throw S3Error(.invalidRequest, "the header x-amz-object-attributes is required")
        }
        let checksum = object.attributes.checksum
        var response = Response.xml("GetObjectAttributesResponse") { xml in
            if wanted.contains("ETag") { xml.add("ETag", object.etag) }
            if wanted.contains("Checksum"), checksum != nil {
                xml.group("Checksum") { $0.add(checksum, withType: true) }
            }
            if wanted.contains("ObjectParts"), let parts = object.attributes.parts?.parts {
                xml.group("ObjectParts") { add(parts, algorithm: checksum?.algorithm, to: &$0) }
            }
            if wanted.contains("StorageClass") { xml.add("StorageClass", "STANDARD") }
            if wanted.contains("ObjectSize") { xml.add("ObjectSize", object.byteCount) }
        }
        response.headers[.lastModified] = object.modified.httpDate
        return response
    }

    /// Objects cannot have annotations, but the AWS CLI asks for them before a multipart copy.
    func listObjectAnnotations() async throws -> Response {
        _ = try await object()
        return .xml("ListObjectAnnotationsOutput") {
            $0.group("Annotations") { _ in }
            $0.add("Bucket", request.bucket)
            $0.add("Key", key: request.key)
            $0.add("AnnotationCount", 0)
        }
    }

    func object() async throws -> StoredObject {
        try await store.read(bucket()) { try await $0.object(at: request.key) }
    }

    /// Whether the client is rclone, or may be s3cmd, which sends no user agent. Other clients
    /// ignore the digests, which take a read of the whole file.
    private var usesDigests: Bool { head["user-agent"]?.hasPrefix("rclone/") ?? true }

    /// A long download from the draft holds its file, which may be overwritten meanwhile.
    private func body(ofFile cid: CID, in view: BucketView, range: Range<Int>) async throws
        -> ResponseBody
    {
        let unheld = try await store.services.body(ofFile: cid, in: view.content, range: range)
        guard range.count > BlockReader.unheldByteCount,
            let write = try await view.write(ofObjectAt: request.key)
        else { return unheld }
        return ResponseBody(contentLength: range.count) { [store] writer in
            let output = writer
            try await store.drafts.reader.holding(write) { held in
                guard let held else { return try await unheld.write(output) }
                try await store.services.body(ofFile: cid, in: held, range: range).write(output)
            }
        }
    }

    private func describe(_ object: StoredObject, in response: inout Response) {
        response.headers[.contentType] =
            switch object.file?.kind {
            case nil: "application/x-directory"
            case .symlink: "inode/symlink"
            default: ListenerServices.mediaType(ofFileNamed: request.key)
            }
        for (name, value) in object.attributes.headers { response[name] = value }
        for name in ObjectAttributes.storedHeaders {
            if let value = header(name, of: object) { response[name] = value }
        }
        let tagCount = object.attributes.tags.tags.count
        if tagCount > 0 { response["x-amz-tagging-count"] = "\(tagCount)" }
        response[ObjectAttributes.cidHeader] = object.file?.cid.description
        response.headers[.acceptRanges] = "bytes"
        // A presigned link can open an uploaded page in a browser.
        response["content-security-policy"] = "sandbox"
        response["x-content-type-options"] = "nosniff"
    }

    /// A stored header, unless the request overrides it.
    private func header(_ name: String, of object: StoredObject) -> String? {
        head.parameter("response-" + name)?.lossyText ?? object.attributes.headers[name]
    }

    /// Applies `Range` or `partNumber`, and adds the checksum of the selected bytes if it is known.
    ///
    /// - Returns: `nil` if the range is not satisfiable.
    private func select(from object: StoredObject, in response: inout Response) throws -> Range<
        Int
    >? {
        let (whole, checksum) = (0..<object.byteCount, object.attributes.checksum)
        var range = whole
        if let number = try request.partNumber() {
            range = try part(number, of: object, in: &response)
        } else {
            // A part of other content than the client has is of no use to it.
            let isSame = head["if-range"].map {
                Conditions.unquoted($0) == object.etag || $0 == object.modified.httpDate
            }
            switch ByteRange(isSame == false ? nil : head["range"], byteCount: object.byteCount) {
            case .unsatisfiable: return nil
            case .part(let part): (range, response.status) = (part, .partialContent)
            case .all where head["x-amz-checksum-mode"]?.uppercased() == "ENABLED":
                response.set(etag: object.etag, checksum: checksum)
            case .all: break
            }
        }
        if response.status == .partialContent {
            response.headers[.contentRange] =
                "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(object.byteCount)"
        }
        return range
    }

    private func part(_ number: Int, of object: StoredObject, in response: inout Response) throws
        -> Range<Int>
    {
        guard head["range"] == nil else {
            throw S3Error(.invalidRequest, "a request cannot have both Range and partNumber")
        }
        let table = object.attributes.parts
        guard table != nil || object.attributes.uploadID == nil else {
            throw S3Error(
                .notImplemented, "the object's part sizes were too many to keep; use Range")
        }
        guard let range = table?.range(ofPart: number) ?? (number == 1 ? 0..<object.byteCount : nil)
        else { throw S3Error(.invalidPartNumber, "the object has no part \(number)") }
        if !range.isEmpty { response.status = .partialContent }
        response["x-amz-mp-parts-count"] = table.map { "\($0.parts.count)" }
        if let checksum = object.attributes.checksum, let text = table?.parts[number - 1].checksum {
            response[checksum.algorithm.headerName] = text
            response["x-amz-checksum-type"] = checksum.type.rawValue
        }
        return range
    }

    private func add(
        _ parts: [PartTable.Part], algorithm: ChecksumAlgorithm?, to xml: inout XMLWriter
    ) {
        let marker = min(
            max(0, head["x-amz-part-number-marker"].flatMap { Int($0) } ?? 0), parts.count)
        let limit = min(
            max(0, head["x-amz-max-parts"].flatMap { Int($0) } ?? .max), S3Limits.pageSize)
        let page = parts.indices.dropFirst(marker).prefix(limit)
        xml.add("PartsCount", parts.count)
        xml.add("PartNumberMarker", marker)
        xml.add("NextPartNumberMarker", marker + page.count)
        xml.add("MaxParts", limit)
        xml.add("IsTruncated", marker + page.count < parts.count)
        for index in page {
            xml.group("Part") {
                $0.add("PartNumber", index + 1)
                $0.add("Size", parts[index].byteCount)
                if let algorithm { $0.add(algorithm.elementName, parts[index].checksum) }
            }
        }
    }
}
