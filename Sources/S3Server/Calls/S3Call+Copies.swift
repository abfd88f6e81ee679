import DatasetEditing
import EditService
import Hummingbird
import IngestAPI
import NIOCore
import PathAttributes
import Pinset
import S3Protocol

extension S3Call {
    /// Reading and hashing more than this can outlast a client's timeout.
    static let longWorkByteCount = 64 << 20
    static let objectChanged = S3Error(
        .operationAborted, "the object changed during the request; retry")

    /// A large file keeps its blocks if both datasets have the same CID options. Anything else is
    /// imported again, so that the copy has the CID that an upload would give it. A copy onto itself
    /// only amends the attributes, so the file keeps its mode and modification time.
    func copyObject() async throws -> Response {
        let source = try S3Protocol.CopySource(head)
        let algorithm = try head["x-amz-checksum-algorithm"].map(ChecksumAlgorithm.init(named:))
        let target = try await writableBucket()
        let write = try ObjectWrite(request)
        let (object, view, key) = try await open(source)
        let isSelf = (source.bucket, key) == (request.bucket, request.key)
        guard source.replacesMetadata || source.replacesTags || algorithm != nil || !isSelf else {
            throw S3Error(
                .invalidRequest, "a copy of an object to itself must replace its metadata or tags")
        }
        try write.checkKey(forContentOf: object.byteCount)
        var attributes = object.attributes
        if source.replacesMetadata { attributes.headers = try ObjectAttributes(of: head).headers }
        if source.replacesTags { attributes.tags = try ObjectAttributes(of: head).tags }
        let importer = try await importer(for: target)
        let keepsBlocks =
            object.byteCount > SmallFile.byteLimit
            && (isSelf || view.cidOptions == importer.cidOptions)
            && (algorithm == nil || algorithm == attributes.checksum?.algorithm)
        let isLong = !keepsBlocks && object.byteCount > Self.longWorkByteCount
        if isLong { try await write.check(in: importer.destination, of: store) }
        return try await respond(isLong: isLong) { [attributes] in
            var (copied, time) = (attributes, now)
            var file: TreeEntry?
            if write.isDirectory {
                copied.etag = ContentHasher(nil).finish().etag
                try await store.drafts.writer.write(
                    DraftRequest(write.changes(setting: nil, copied, time: time)),
                    to: importer.destination)
            } else if isSelf {
                if !keepsBlocks {
                    let summary = try await read(
                        0..<object.byteCount, of: object, in: view,
                        algorithm: algorithm ?? attributes.checksum?.algorithm
                    ) { _ in }
                    (copied.etag, copied.checksum, time) = (summary.etag, summary.checksum, now)
                    (copied.uploadID, copied.parts) = (nil, nil)
                }
                let changes = amendment(of: object) {
                    [copied, time] record, view in
                    try await write.checkConditions(in: view)
                    let kept = record.attributes.filter {
                        AttributeKey.role(of: $0.key) == .provenance
                    }
                    record = PathRecord(time: time, attributes: copied.stored.merging(kept) { $1 })
                }
                try await store.drafts.writer.write(DraftRequest(changes), to: importer.destination)
                file = object.file
            } else if keepsBlocks {
                file = try await borrow(object, at: key, in: source.bucket, view, importer) {
                    write.changes(setting: $0, attributes, time: time)
                }
            } else {
                file = try await copy(
                    0..<object.byteCount, of: object, in: view,
                    algorithm: algorithm ?? attributes.checksum?.algorithm,
                    with: importer
                ) { file, summary in
                    (copied.etag, copied.checksum, time) = (summary.etag, summary.checksum, now)
                    (copied.uploadID, copied.parts) = (nil, nil)
                    return write.changes(setting: file, copied, time: time)
                }.file
            }
            let result = StoredObject(
                file: file, attributes: copied, modified: WallTime(milliseconds: UInt64(time)),
                literal: nil)
            return XMLWriter.document("CopyObjectResult") {
                $0.add(etag: result.etag)
                $0.add("LastModified", result.modified.documentText)
                $0.add(copied.checksum, withType: true)
            }
        }
    }

    func uploadPartCopy() async throws -> Response {
        let source = try S3Protocol.CopySource(head)
        let (upload, number, importer) = try await openPart()
        let (object, view, _) = try await open(source)
        let range = try source.range(inObjectOf: object.byteCount)
        guard range.count <= S3Limits.bodyByteCount else {
            throw S3Error(.entityTooLarge, "a part has at most \(S3Limits.bodyByteCount) bytes")
        }
        return try await respond(isLong: range.count > Self.longWorkByteCount) {
            let summary = try await copy(
                range, of: object, in: view, algorithm: upload.checksum?.algorithm, with: importer
            ) {
                let part = try upload.change(
                    settingPart: number, to: $0, $1, cidOptions: importer.cidOptions, time: now)
                return upload.changes(adding: [part])
            }.summary
            return XMLWriter.document("CopyPartResult") {
                $0.add(etag: summary.etag)
                $0.add("LastModified", WallTime.now.documentText)
                $0.add(summary.checksum, withType: false)
            }
        }
    }

    private func open(_ source: S3Protocol.CopySource) async throws -> (
        StoredObject, BucketView, key: [UInt8]
    ) {
        // The ETags of short ranges would reveal the content to a token that may only write.
        guard token?.scopes.isDisjoint(with: [.read, .admin]) != true else {
            throw S3Error(.accessDenied, "a copy requires the read scope")
        }
        try await checkOwner(of: source.bucket, against: "x-amz-source-expected-bucket-owner")
        return try await store.read(store.bucket(source.bucket, for: token)) { view in
            var key = source.key
            if key != source.keyWithSpaces, try await view.objects.object(at: key) == nil,
                try await view.objects.object(at: source.keyWithSpaces) != nil
            {
                key = source.keyWithSpaces
            }
            let object = try await view.object(at: key)
            guard try source.conditions.allowRead(etag: object.etag, modified: object.modified)
            else {
                throw S3Error(.preconditionFailed, "the source of the copy has not been modified")
            }
            return (object, view, key)
        }
    }

    private func copy(
        _ range: Range<Int>, of object: StoredObject, in view: BucketView,
        algorithm: ChecksumAlgorithm?,
        with importer: FileImporter,
        changes: (TreeEntry, BodySummary) throws -> DraftRequest.Changes
    ) async throws -> (file: TreeEntry, summary: BodySummary) {
        try await importer.importFile(
            byteCount: range.count,
            content: {
                try await read(range, of: object, in: view, algorithm: algorithm, into: $0)
            },
            changes: changes)
    }

    private func read(
        _ range: Range<Int>, of object: StoredObject, in view: BucketView,
        algorithm: ChecksumAlgorithm?, into sink: FileImporter.Sink
    ) async throws -> BodySummary {
        var hasher = ContentHasher(algorithm)
        func take(_ piece: ByteBuffer) async throws {
            piece.withUnsafeReadableBytes { hasher.update($0) }
            try await sink(piece)
        }
        if let file = object.file, object.literal == nil {
            try await FileSource(file: file, content: view.content).read(range, into: take)
        } else {
            try await take(ByteBuffer(bytes: (object.literal ?? [])[range]))
        }
        return hasher.finish()
    }

    /// Writes an object's file with the blocks that it has in `view`.
    private func borrow(
        _ object: StoredObject, at key: [UInt8], in bucket: String, _ view: BucketView,
        _ importer: FileImporter, changes: (TreeEntry) -> DraftRequest.Changes
    ) async throws -> TreeEntry? {
        guard let file = object.file else { return nil }
        var holders = view.holders
        return try await FileImporter.retryingLostHolders {
            try await importer.concatenate(
                [file], reusableCount: 1, holders: holders, changes: changes)
        } refresh: {
            holders = try await store.read(store.bucket(bucket, for: token)) { view in
                guard try await view.object(at: key).file?.cid == file.cid else {
                    throw Self.objectChanged
                }
                return view.holders
            }
        }
    }
}
