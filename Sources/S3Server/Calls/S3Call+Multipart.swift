import DatasetEditing
import EditService
import Hummingbird
import Multiformats
import PeerRuntime
import Pinset
import S3Protocol

extension S3Call {
    func createMultipartUpload() async throws -> Response {
        let (attributes, checksum) = (
            try ObjectAttributes(of: head), try MultipartChecksum(of: head)
        )
        let target = try await writableBucket()
        let upload = MultipartUpload(
            key: request.key, target: target.draft, attributes: attributes, checksum: checksum,
            now: .wallClock())
        let destination = try await store.destination(in: target, for: token)
        try await ObjectWrite(request).check(in: destination, of: store)
        let openCount = try await store.driver.read {
            MultipartUpload.count(among: $0.draftNames(of: target.dataset.id))
        }
        guard openCount < MultipartUpload.limit else {
            throw S3Error(
                .slowDown,
                "the bucket has \(MultipartUpload.limit) open multipart uploads; abort some")
        }
        try await store.drafts.writer.write(
            DraftRequest(.list([upload.description()])),
            to: destination.inInternalDraft(upload.draft))
        var response = Response.xml("InitiateMultipartUploadResult") { add(upload, to: &$0) }
        response["x-amz-checksum-algorithm"] = upload.checksum?.algorithm.rawValue
        response["x-amz-checksum-type"] = upload.checksum?.type.rawValue
        return response
    }

    func uploadPart() async throws -> Response {
        var expected = try BodyDescription(head, chain: chain, byteLimit: S3Limits.bodyByteCount)
        let (upload, number, importer) = try await openPart()
        if let algorithm = upload.checksum?.algorithm {
            guard expected.algorithm ?? algorithm == algorithm else {
                throw S3Error(
                    .invalidRequest, "the parts of this upload need \(algorithm.rawValue) checksums"
                )
            }
            expected.algorithm = algorithm
        }
        let summary = try await parts.write(
            number, of: upload, byteCount: expected.byteCount, with: importer
        ) {
            try await receive(expected, from: readBody, into: $0)
        } change: {
            try upload.change(
                settingPart: number, to: $0, $1, cidOptions: importer.cidOptions, time: now)
        }
        var response = Response(status: .ok)
        response.set(etag: summary.etag, checksum: summary.checksum)
        return response
    }

    func abortMultipartUpload() async throws -> Response {
        let target = try await writableBucket()
        try await MultipartUpload.checkExists(
            request.uploadID, key: request.key, of: target, in: store)
        try await store.maker.checkRoom()
        try await discardParts(of: target.dataset)
        return Response(status: .noContent)
    }

    func listParts() async throws -> Response {
        let marker = try head.number("part-number-marker") ?? 0
        let limit = min(try head.number("max-parts") ?? .max, S3Limits.pageSize)
        let target = try await bucketWithUploads()
        return try await readUpload(of: target) { upload, snapshot in
            let parts = try await MultipartUpload.parts(
                in: snapshot, after: marker, limit: limit + 1)
            return .xml("ListPartsResult") { xml in
                add(upload, to: &xml)
                add(detailsOf: target.dataset, upload.checksum, to: &xml)
                xml.add("PartNumberMarker", marker)
                xml.add("NextPartNumberMarker", parts.prefix(limit).last?.number ?? marker)
                xml.add("MaxParts", limit)
                xml.add("IsTruncated", limit > 0 && parts.count > limit)
                for part in parts.prefix(limit) {
                    xml.group("Part") {
                        $0.add("PartNumber", part.number)
                        $0.add("LastModified", part.modified.documentText)
                        $0.add(etag: part.attributes.etag)
                        $0.add("Size", Int(clamping: part.file.fileByteCount))
                        $0.add(part.attributes.checksum, withType: false)
                    }
                }
            }
        }
    }

    func listMultipartUploads() async throws -> Response {
        let query = try ListingQuery(request)
        let target = try await bucketWithUploads()
        let afterID = head.parameter("upload-id-marker")?.lossyText ?? ""
        var items: [(key: [UInt8], upload: OpenUploadIndex.Upload?)] = []
        let start = query.prefix.lexicographicallyPrecedes(query.after) ? query.after : query.prefix
        for upload in try await uploads(of: target.dataset).suffix(from: start, by: \.key)
        where upload.target == target.draft {
            guard upload.key.starts(with: query.prefix), items.count <= query.limit else { break }
            let group = query.commonPrefix(of: upload.key)
            let key = group ?? upload.key
            let continuesKey =
                group == nil && key == query.after && !afterID.isEmpty && afterID < upload.id
            guard query.after.lexicographicallyPrecedes(key) || continuesKey else { continue }
            if group == nil || items.last?.key != key {
                items.append((key, group == nil ? upload : nil))
            }
        }
        let page = items.prefix(query.limit)
        return .xml("ListMultipartUploadsResult") { xml in
            xml.add("Bucket", request.bucket)
            xml.add(
                query, prefixes: page.filter { $0.upload == nil }.map(\.key),
                isTruncated: !page.isEmpty && items.count > page.count)
            xml.add("KeyMarker", key: query.after)
            xml.add("UploadIdMarker", afterID)
            xml.add("NextKeyMarker", key: page.last?.key)
            xml.add("NextUploadIdMarker", page.last?.upload?.id)
            xml.add("MaxUploads", query.limit)
            for upload in page.compactMap(\.upload) {
                xml.group("Upload") {
                    $0.add("Key", key: upload.key)
                    $0.add("UploadId", upload.id)
                    $0.add("Initiated", upload.initiated.documentText)
                    add(detailsOf: target.dataset, upload.checksum, to: &$0)
                }
            }
        }
    }

    /// The upload and the number of the part that the request writes.
    func openPart() async throws -> (MultipartUpload, number: Int, FileImporter) {
        guard let number = try request.partNumber() else {
            throw S3Error(.invalidArgument, "partNumber is required")
        }
        let target = try await writableBucket()
        let upload = try await readUpload(of: target) { upload, _ in upload }
        let importer = try await importer(for: target, draft: upload.draft)
        return (upload, number, importer)
    }

    func readUpload<Value>(
        of target: DraftBucket, _ body: (MultipartUpload, DraftSnapshot) async throws -> Value
    ) async throws -> Value {
        try await MultipartUpload.read(request.uploadID, of: target.dataset, in: store) {
            try $0.check(key: request.key, in: target)
            return try await body($0, $1)
        }
    }

    func discardParts(of dataset: Dataset) async throws {
        let draft = MultipartUpload.draft(ofUpload: request.uploadID)
        do {
            try await store.drafts.writer.discard(DraftID(dataset: dataset.id, name: draft))
        } catch let refused as CommandRefused where refused.refusal == .catalog(.draftChanged) {
            // Another request has removed them.
        }
    }

    /// A token that may list a bucket's objects may also list its uploads.
    private func bucketWithUploads() async throws -> DraftBucket {
        guard case .current(let dataset, let draft) = try await bucket() else {
            throw S3Error(
                .accessDenied,
                "the bucket '\(request.bucket)' is a fixed version, which has no uploads")
        }
        return DraftBucket(dataset: dataset, draft: draft)
    }

    /// By key, and then by age.
    private func uploads(of dataset: Dataset) async throws -> [OpenUploadIndex.Upload] {
        let drafts = try await store.driver.read { $0.draftNames(of: dataset.id) }
        return try await store.openUploads.uploads(
            of: dataset.id, among: drafts, ids: MultipartUpload.ids(among:)
        ) { id in
            do {
                return try await MultipartUpload.read(id, of: dataset, in: store) {
                    upload, _ in
                    .init(
                        id: id, key: upload.key, target: upload.target, checksum: upload.checksum,
                        initiated: upload.initiated)
                }
            } catch let error as S3Error where error.code == .noSuchUpload {
                return nil
            }
        }
    }

    private func add(_ upload: MultipartUpload, to xml: inout XMLWriter) {
        xml.add("Bucket", request.bucket)
        xml.add("Key", key: upload.key)
        xml.add("UploadId", upload.id)
    }

    private func add(
        detailsOf dataset: Dataset, _ checksum: MultipartChecksum?, to xml: inout XMLWriter
    ) {
        let owner = dataset.owner ?? PinsetState.noOwner
        xml.add(owner: owner, as: "Initiator")
        xml.add(owner: owner)
        xml.add("StorageClass", "STANDARD")
        xml.add("ChecksumAlgorithm", checksum?.algorithm.rawValue)
        xml.add("ChecksumType", checksum?.type.rawValue)
    }
}
